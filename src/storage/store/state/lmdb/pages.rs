//! Verifies the structure of an LMDB file with ordinary reads, before it is mapped.
//!
//! LMDB trusts its file: a page beyond the end raises SIGBUS, and a garbled one can abort the
//! process. Comparing the file's length with its header is not enough, because LMDB never writes
//! a page that was allocated and freed in one transaction. An intact file can therefore be shorter
//! than its header says, and only a walk of the trees shows whether a missing page is in use.
//!
//! ```text
//! page   number:word pad:u16 flags:u16 lower:u16 upper:u16, then a u16 offset for each node
//! meta   magic:u32 version:u32 address:word map_bytes:word tree[2] last_page:word transaction:word
//! tree   page_bytes:u32 flags:u16 depth:u16 counts:word[4] root:word
//! node   size:u32 flags:u16 key_bytes:u16 key value
//! ```
//! Numbers are in the machine's byte order. Pages 0 and 1 each hold a `meta`. In a branch page,
//! `size` and `flags` together are the child's page number. LMDB has no checksums, so a changed
//! byte inside a key or a value is not detected here, but by `checked`.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use strongroom_base::platform;
use strongroom_base::threads::Background;

use crate::store::Error;
use crate::store::state::check::Depth;
use crate::store::state::checked::checksum::{AFTER_TABLES, DIGEST_KEYS};
use crate::store::state::table::{Directories, Records, Stage, Table as _};

/// Receives a key and its value.
pub(in crate::store::state) type Visit<'a> = dyn FnMut(&[u8], &[u8]) + 'a;

/// Checks the file and calls `visit` for the items that a start reads, which are all but records,
/// directories, staged pieces and their checksums. A missing or empty file is an empty database, as it is to LMDB.
pub(in crate::store::state) fn verify(
    path: &Path,
    depth: Depth,
    visit: &mut Visit<'_>,
) -> Result<(), Error> {
    let file = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        file => file.map_err(Error::io("open", path))?,
    };
    let bytes = file.metadata().map_err(Error::io("measure", path))?.len();
    if bytes == 0 {
        return Ok(());
    }
    let source = Source { path, file, bytes };
    let meta = source.newest_meta()?;
    let is_short = bytes / meta.page_bytes <= meta.last_page;
    let depth = if is_short { Depth::Full } else { depth };
    let pages = Pages { source, meta };
    pages.walk(meta.free_root, Depth::Full, None)?;
    pages.walk(meta.main_root, depth, Some(visit))
}

/// The file, with reads that report a truncation.
struct Source<'a> {
    path: &'a Path,
    file: File,
    bytes: u64,
}

impl Source<'_> {
    fn newest_meta(&self) -> Result<Meta, Error> {
        let first = self.meta(0)?;
        let second = self.meta(first.page_bytes)?;
        // Commits alternate between the two pages, and even transactions use the first.
        let (even, odd) = (first.transaction, second.transaction);
        let alternate =
            (even, odd) == (0, 0) || (even.is_multiple_of(2) && even.abs_diff(odd) == 1);
        if !alternate || first.page_bytes != second.page_bytes {
            return Err(Error::corrupt(self.path, 0, "its two LMDB headers contradict each other"));
        }
        Ok(if odd > even { second } else { first })
    }

    fn meta(&self, offset: u64) -> Result<Meta, Error> {
        let meta = Meta::decode(&self.read(offset, META_BYTES as u64)?);
        meta.ok_or_else(|| Error::corrupt(self.path, offset, "its LMDB header is invalid"))
    }

    fn read(&self, offset: u64, length: u64) -> Result<Vec<u8>, Error> {
        self.require(offset, length)?;
        let mut bytes = vec![0; length as usize];
        platform::read_exact_at(&self.file, &mut bytes, offset)
            .map_err(Error::io("read", self.path))?;
        Ok(bytes)
    }

    fn require(&self, offset: u64, length: u64) -> Result<(), Error> {
        let end = offset.saturating_add(length);
        if end <= self.bytes {
            return Ok(());
        }
        let what = format!("the file is truncated, and needs at least {end} bytes");
        Err(Error::corrupt(self.path, self.bytes, what))
    }
}

/// One of the two headers.
#[derive(Clone, Copy)]
struct Meta {
    page_bytes: u64,
    free_root: u64,
    main_root: u64,
    last_page: u64,
    transaction: u64,
}

impl Meta {
    fn decode(page: &[u8]) -> Option<Self> {
        let trees = HEADER_BYTES + 8 + 2 * WORD;
        let meta = Self {
            page_bytes: u32_at(page, trees)?.into(),
            free_root: word_at(page, trees + TREE_BYTES - WORD)?,
            main_root: word_at(page, trees + 2 * TREE_BYTES - WORD)?,
            last_page: word_at(page, META_BYTES - 2 * WORD)?,
            transaction: word_at(page, META_BYTES - WORD)?,
        };
        let map_bytes = word_at(page, trees - WORD)?;
        let is_valid = kind_of(page)? == META
            && u32_at(page, HEADER_BYTES)? == MAGIC
            && u32_at(page, HEADER_BYTES + 4)? == VERSION
            // The main tree is created without flags.
            && u16_at(page, trees + TREE_BYTES + 4)? == 0
            && meta.page_bytes.is_power_of_two()
            && (512..=65_536).contains(&meta.page_bytes)
            && meta.last_page < map_bytes / meta.page_bytes;
        is_valid.then_some(meta)
    }
}

/// The file as of one header.
struct Pages<'a> {
    source: Source<'a>,
    meta: Meta,
}

/// A page to check, and the lowest and highest first byte that a key below it can have.
#[derive(Clone, Copy)]
struct Subtree {
    page: u64,
    prefixes: (u8, u8),
}

impl Pages<'_> {
    fn walk(
        &self,
        root: u64,
        depth: Depth,
        mut visit: Option<&mut Visit<'_>>,
    ) -> Result<(), Error> {
        if root == NO_PAGE {
            return Ok(());
        }
        let mut pending = vec![Subtree { page: root, prefixes: (0, u8::MAX) }];
        // A tree reaches each page once, so this bounds the work and `pending` if there is a cycle.
        let (mut pages_left, mut work) = (self.meta.last_page, Background::begin());
        while let Some(Subtree { page: number, prefixes }) = pending.pop() {
            work.yield_turn(|| depth == Depth::Startup);
            let page = self.read(number, self.meta.page_bytes)?;
            let invalid = || self.damaged(number, "is not a valid page");
            let nodes = nodes_of(&page).ok_or_else(invalid)?;
            match kind_of(&page) {
                Some(BRANCH) if !nodes.is_empty() => {
                    pages_left = pages_left.checked_sub(nodes.len() as u64).ok_or_else(invalid)?;
                    let is_wanted = |child: &Subtree| {
                        let (lowest, highest) = child.prefixes;
                        let is_bulk = BULK.contains(&lowest) && BULK.contains(&highest);
                        depth == Depth::Full || !(is_bulk || lowest == AFTER_TABLES)
                    };
                    pending.extend(children(&nodes, prefixes).filter(is_wanted));
                }
                Some(LEAF) => {
                    for node in &nodes {
                        self.item(number, node, visit.as_deref_mut())?;
                    }
                }
                _ => return Err(invalid()),
            }
        }
        Ok(())
    }

    /// Checks one node of the leaf page `leaf`.
    fn item(&self, leaf: u64, node: &Node<'_>, visit: Option<&mut Visit<'_>>) -> Result<(), Error> {
        let invalid = || self.damaged(leaf, "holds an invalid item");
        let prefix = node.key.first().ok_or_else(invalid)?;
        let is_read = !BULK.contains(prefix) && ![Stage::PREFIX, AFTER_TABLES].contains(prefix);
        let visit = visit.filter(|_| is_read);
        let overflow;
        let value = match node.flags {
            0 => node.rest.get(..node.size as usize),
            BIG_DATA => {
                let first = word_at(node.rest, 0).ok_or_else(invalid)?;
                let length = HEADER_BYTES as u64 + u64::from(node.size);
                self.source.require(self.offset(first)?, length)?;
                overflow =
                    self.read(first, if visit.is_some() { length } else { HEADER_BYTES as u64 })?;
                overflow.get(HEADER_BYTES..).filter(|_| kind_of(&overflow) == Some(OVERFLOW))
            }
            _ => None,
        };
        let value = value.ok_or_else(invalid)?;
        if let Some(visit) = visit {
            visit(node.key, value);
        }
        Ok(())
    }

    /// Returns `length` bytes from the start of a page, which must carry its own number.
    fn read(&self, number: u64, length: u64) -> Result<Vec<u8>, Error> {
        let page = self.source.read(self.offset(number)?, length)?;
        if word_at(&page, 0) != Some(number) {
            return Err(self.damaged(number, "has been overwritten"));
        }
        Ok(page)
    }

    fn offset(&self, number: u64) -> Result<u64, Error> {
        if !(2..=self.meta.last_page).contains(&number) {
            let what = format!("it refers to page {number}, which was never allocated");
            return Err(Error::corrupt(self.source.path, 0, what));
        }
        Ok(number * self.meta.page_bytes)
    }

    fn damaged(&self, number: u64, what: &str) -> Error {
        let offset = number.saturating_mul(self.meta.page_bytes);
        Error::corrupt(self.source.path, offset, format!("page {number} {what}"))
    }
}

struct Node<'a> {
    size: u32,
    flags: u16,
    key: &'a [u8],
    /// The page from the end of the key on.
    rest: &'a [u8],
}

impl Node<'_> {
    /// Returns the key's first byte. The digest, which a start reads, counts as a table of its own.
    fn prefix(&self) -> Option<u8> {
        let [_, digest] = DIGEST_KEYS;
        if self.key == digest { Some(AFTER_TABLES - 1) } else { self.key.first().copied() }
    }
}

fn nodes_of(page: &[u8]) -> Option<Vec<Node<'_>>> {
    let (lower, upper) = (u16_at(page, WORD + 4)?, u16_at(page, WORD + 6)?);
    if lower > upper {
        return None;
    }
    let offsets = page.get(HEADER_BYTES..lower.into())?.chunks(2);
    let nodes = offsets.map(|offset| {
        let offset = u16_at(offset, 0).filter(|offset| *offset >= upper)?;
        let node = page.get(usize::from(offset)..)?;
        let (key, rest) = node.get(8..)?.split_at_checked(u16_at(node, 6)?.into())?;
        Some(Node { size: u32_at(node, 0)?, flags: u16_at(node, 4)?, key, rest })
    });
    nodes.collect()
}

/// Returns the children of a branch page. The key of its first node has no meaning.
fn children(nodes: &[Node<'_>], (lowest, highest): (u8, u8)) -> impl Iterator<Item = Subtree> {
    let prefix = move |index: usize| nodes.get(index).filter(|_| index > 0)?.prefix();
    nodes.iter().enumerate().map(move |(index, node)| {
        let high_bits = if WORD == 8 { u64::from(node.flags) << 32 } else { 0 };
        Subtree {
            page: high_bits | u64::from(node.size),
            prefixes: (prefix(index).unwrap_or(lowest), prefix(index + 1).unwrap_or(highest)),
        }
    })
}

fn kind_of(page: &[u8]) -> Option<u16> {
    Some(u16_at(page, WORD + 2)? & (BRANCH | LEAF | OVERFLOW | META))
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_ne_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn word_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(usize::from_ne_bytes(*bytes.get(at..)?.first_chunk()?) as u64)
}

/// The prefixes of the tables that hold nearly all data, and that a start does not read.
const BULK: std::ops::RangeInclusive<u8> = Records::PREFIX..=Directories::PREFIX;
const WORD: usize = size_of::<usize>();
const HEADER_BYTES: usize = WORD + 8;
const TREE_BYTES: usize = 8 + 5 * WORD;
const META_BYTES: usize = HEADER_BYTES + 8 + 2 * WORD + 2 * TREE_BYTES + 2 * WORD;
const MAGIC: u32 = 0xBEEF_C0DE;
const VERSION: u32 = 1;
/// The root of an empty tree.
const NO_PAGE: u64 = usize::MAX as u64;
const BRANCH: u16 = 0x01;
const LEAF: u16 = 0x02;
const OVERFLOW: u16 = 0x04;
const META: u16 = 0x08;
/// Marks a node whose value is on overflow pages.
const BIG_DATA: u16 = 0x01;
