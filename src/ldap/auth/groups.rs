//! Finds a user's groups in the directory.
//!
//! A search that fails or is cut short fails the login, because a missing group can stand for a
//! denying policy or for an MFA requirement.

use std::collections::BTreeSet;

use strongroom_sdk::password::Password;

use crate::client::{
    Code, Connection, Entry, Error, Filter, FilterTemplate, Scope, Search, Settings, escape_dn,
    parse_dn,
};

/// Returns whether the configuration asks for groups.
pub(super) fn are_searched(settings: &Settings) -> bool {
    settings.view.use_token_groups || !settings.view.groupdn.is_empty()
}

/// Returns the names of the groups of the user with this DN and login name.
pub(super) async fn of(
    connection: &mut Connection,
    settings: &Settings,
    dn: &str,
    name: &str,
) -> Result<Vec<String>, Error> {
    if !are_searched(settings) {
        return Ok(Vec::new());
    }
    if settings.view.anonymous_group_search {
        connection.bind("", &Password::default()).await?;
    }
    let entries = if settings.view.use_token_groups {
        by_token(connection, dn).await?
    } else {
        by_filter(connection, settings, dn, name).await?
    };
    let names: BTreeSet<_> = entries.iter().flat_map(|entry| names_in(settings, entry)).collect();
    Ok(names.into_iter().filter(|name| !name.is_empty()).collect())
}

async fn by_filter(
    connection: &mut Connection,
    settings: &Settings,
    dn: &str,
    name: &str,
) -> Result<Vec<Entry>, Error> {
    let template = FilterTemplate::parse(settings.groupfilter(), FilterTemplate::GROUP_FIELDS)?;
    let render = |name: &str| template.render(&[("UserDN", dn), ("Username", name)]);
    let (mut filter, lower) = (render(name)?, render(&name.to_lowercase())?);
    // `memberUid` is case-sensitive, unlike the attributes that users are found by.
    if lower != filter && !settings.view.case_sensitive_names {
        filter = Filter::one_of([filter, lower]);
    }
    let (base, attributes) = (&settings.view.groupdn, &[settings.groupattr()]);
    match connection
        .search(Search { base, scope: Scope::Subtree, filter: &filter, attributes })
        .await
    {
        // Servers also say this about a base that the user may not see.
        Err(error) if error.is(Code::NO_SUCH_OBJECT) => Ok(Vec::new()),
        found => found,
    }
}

/// Returns the entries of the SIDs in the user's `tokenGroups`.
async fn by_token(connection: &mut Connection, dn: &str) -> Result<Vec<Entry>, Error> {
    let user = connection.read(dn, &[TOKEN_GROUPS]).await?.unwrap_or_default();
    let sids: Vec<_> = user.values(TOKEN_GROUPS).collect();
    let (base, mut entries) = (&domain_of(dn), Vec::new());
    for batch in sids.chunks(SIDS_PER_SEARCH) {
        let filter = &Filter::one_of(batch.iter().map(|sid| Filter::equal(OBJECT_SID, sid)));
        let search = Search { base, scope: Scope::Subtree, filter, attributes: &[OBJECT_SID] };
        entries.extend(connection.search(search).await?);
    }
    let found: BTreeSet<_> = entries.iter().flat_map(|entry| entry.values(OBJECT_SID)).collect();
    let foreign = sids.into_iter().filter(|sid| !found.contains(sid)).filter_map(sid_text);
    // Only a global catalog knows the groups of other domains.
    for sid in foreign.collect::<Vec<_>>() {
        match connection.read(&format!("<SID={sid}>"), &[]).await {
            Err(error) if error.is(Code::REFERRAL) => {}
            found => entries.extend(found?),
        }
    }
    Ok(entries)
}

/// Returns the `DC` components of a DN.
fn domain_of(dn: &str) -> String {
    let pairs = parse_dn(dn).unwrap_or_default();
    let labels = pairs.iter().filter(|(attribute, _)| attribute.eq_ignore_ascii_case("dc"));
    labels.map(|(_, label)| format!("DC={}", escape_dn(label))).collect::<Vec<_>>().join(",")
}

/// Returns a binary SID in the form `S-1-5-21-…` (MS-DTYP, section 2.4.2).
pub(super) fn sid_text(sid: &[u8]) -> Option<String> {
    let ([revision, count, authority @ ..], rest) = sid.split_first_chunk::<8>()?;
    let authority = authority.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    let parts = rest.as_chunks().0.get(..usize::from(*count))?;
    let parts: String =
        parts.iter().flat_map(|part| ["-".into(), u32::from_le_bytes(*part).to_string()]).collect();
    Some(format!("S-{revision}-{authority}{parts}"))
}

/// Returns the groups that an entry names with `groupattr`, or else the entry's own name.
pub(super) fn names_in(settings: &Settings, entry: &Entry) -> Vec<String> {
    let attribute = settings.groupattr();
    // A `cn` is a name already. A group that is called `cn=admins` must not pass as `admins`.
    let name = |value: &str| {
        if attribute == "cn" { value.to_owned() } else { common_name(settings, value) }
    };
    let names: Vec<_> = entry.texts(attribute).map(name).collect();
    if names.is_empty() { vec![common_name(settings, &entry.dn)] } else { names }
}

/// Returns the first `CN` of a DN, or the whole text if it has none.
fn common_name(settings: &Settings, text: &str) -> String {
    let is_strict = settings.view.use_pre111_group_cn_behavior == Some(true);
    let is_cn = |name: &str| name == "CN" || (!is_strict && name.eq_ignore_ascii_case("cn"));
    let found = parse_dn(text).and_then(|pairs| pairs.into_iter().find(|(name, _)| is_cn(name)));
    found.map_or_else(|| text.to_owned(), |(_, value)| value)
}

const TOKEN_GROUPS: &str = "tokenGroups";

const OBJECT_SID: &str = "objectSid";

/// This is well below the 1,000 entries that Active Directory returns without paging.
const SIDS_PER_SEARCH: usize = 200;
