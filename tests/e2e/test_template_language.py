"""The agent's template language: the same bytes as `vault agent`, and errors that show no secret."""

import base64
import json
import pathlib
import re
import subprocess
import tempfile

import harness
import manual
from oracles import Vault

APP = {
    "user": "app",
    "password": "p@ss w<o>rd&'\"/\\é",
    "port": 5432,
    "zero": 0,
    "ratio": 0.25,
    "big": 12345678901234,
    "on": True,
    "none": None,
    "empty": "",
    "with-hyphen": "x",
    "hosts": ["b", "a", "b"],
    "nested": {"list": [1, {"k": "v", "j": [[], {}]}, [2, 3]], "deep": {"er": {"est": 1.5}}},
    "json": '{"a":1,"b":[1.5,1000000,1e21,1e-7,null],"c":{"d":"<e>"}}',
    "yaml": "a: 1\nb: [x, 2.5, yes, ~]\nc:\n  d: '7'\n",
    "lines": "one\n\ntwo\n",
    "binary": base64.b64encode(bytes(range(256))).decode(),
}
SCALARS = [
    *"true y No null ~ 1 1.5 1e3 0x1f 0o7 1_000 12:30 2001-02-03 2001-02-03T04:05:06Z .inf - -x ? a:b a#b".split(),
    *"it's 'q' \"q\" *a &a !a @a %a [a {a --- a: << é \\ 1.2.3 \x01 \U0001f511".split(" "),
    *["", " a", "a ", "a: b", "a #b", "- a", "a\tb", "a\nb", "a\n", "a\n\n", "\na", " a\nb", "a \nb", "a\r\nb"],
    *["word " * 40 + "end", "# word  " * 30, "\tword  " * 30, "x" * 200],
]
ODD = {
    "scalars": SCALARS,
    "keys": dict.fromkeys(["a10", "a2", "a", "B", "_x", "1", "10", "9", "a b", "a.b", "a-b", "yes", ""], 1),
    "numbers": [1.5, 1e21, 1e-7, 1234567.5, -3, 2.0],
    "tables": [{"a": 1, "t": {"b": 2}}, {"a": "word " * 30 + "end"}],
    "mixed": [1, {"a": [1], "b": {"c": 1}}],
    "long": {"k" * 130: {"a": 1}, "two\nlines": [1, 2]},
    "empty": {"map": {}, "list": []},
}

# Each is the inside of one action, in which `$d` is APP, `$o` is ODD, and the dot is APP's secret.
EXPRESSIONS = r"""
$d ; $d.none ; $d.absent ; index $d "absent" ; index $d "with-hyphen" ; index $d.nested "list" 1 "k" ; index "ab" 1
.LeaseID ; .LeaseDuration ; .Renewable ; .Warnings ; .Data.metadata.version ; len $d ; len $d.password ; $ ; $.x
1 ; -0x1f ; 0o17 ; 017 ; 0b11 ; 1_000 ; 1.0 ; 1e6 ; 123456.0 ; .00001 ; 'a' ; '\n' ; "\x41\u00e9\101\t" ; `a\n` ; true
and 1 0 2 ; and 1 2 ; or 0 "" "x" ; or $d.absent "x" ; or 1 (index $d.none 1) ; 0 | and 1 ; not $d.zero ; not $d.empty
eq $d.port "5432" ; eq 1 2 1 ; eq $d.absent "x" ; eq $d.none nil ; eq $d.nested nil ; ne true false
lt 1 2 ; le 2.5 2.5 ; gt "a" "b" ; ge 2 1 ; slice "abcdef" 1 3 ; slice $d.hosts 1 ; slice $d.hosts
print 1 2 "a" 3 $d.none $d.port 4 ; println 1 "a" $d.hosts ; html $d.password ; js $d.password ; urlquery $d.password
printf "%s|%v|%d|%q|%T" $d.port $d.port $d.port $d.port $d.port ; printf "%s %d %v" $d.absent "a" $d.absent
printf "%5d|%-5d|%05d|%+d|%x|%#X|%o|%b|%c|%q|%U|%.3d" 1 2 -3 4 255 255 8 5 233 97 233 7
printf "%f|%.2f|%8.3f|%08.2f|%e|%.1E|%g|%.3g|%v" 1.5 2.345 3.0 -4.5 12345.678 0.00012 1e21 1234.5 100.0
printf "%5s|%-5s|%.2s|%x|% X|%q|%+q|%t|%%|%*d" "é" "b" "éèê" "hi" "hi" $d.password "é\n" true 3 1
printf "%[2]s %[1]s" "a" "b" ; printf "%s %s" "a" ; printf "%s" "a" 1 ; printf "%s|%q" $d.nested $d.hosts
printf "%#v|%T|%T|%s" $d.hosts $d $d.hosts true ; $d.binary | base64Decode | printf "%q"
$d | toJSON ; $d | toJSONPretty ; $d | toUnescapedJSON ; $o | toUnescapedJSONPretty ; $d.absent | toJSON
$d | toYAML ; $o | toYAML ; $d.lines | toYAML ; $d.hosts | toYAML ; $o | toTOML ; $d | toTOML
$d.json | parseJSON ; $d.json | parseJSON | toJSON ; $d.json | parseJSON | toYAML ; ($d.json | parseJSON).c.d
$d.yaml | parseYAML ; $d.yaml | parseYAML | toYAML ; parseJSON "" ; parseBool "T" ; parseBool "" ; parseInt "-12"
parseUint "12" ; parseFloat "1.50" ; $d.binary | base64Decode ; $d.binary | base64Decode | base64URLEncode
"Pz8-\n" | base64URLDecode ; base64Encode $d.password ; md5sum "a" ; sha256Hex "a" ; "key" | hmacSHA256Hex "message"
toUpper "aßé" ; toLower "ÀB" ; toTitle "the o'neil a.b a-b a_b 1st mIx" ; trimSpace " a\n" ; trim "ab" "abcba"
trimPrefix "a" "aab" ; trimSuffix "b" "abb" ; replaceAll "a" "bb" "banana" ; replaceAll "" "-" "aé" ; indent 2 $d.lines
split "," " a,,b " ; split "," "" ; split "" "aé" ; split "," "a,b" | join "+" ; splitToMap "," "=" "a=1,b,c=2=3"
(splitToMap "," "=" "a=1").b ; regexMatch "^[[:alpha:]]+$" "ab" ; regexReplaceAll `(?P<n>\d+)(x*)` "${n}-$2$$" "a12xb3"
in $d.hosts "a" ; in "abc" "bc" ; contains "c" $d.hosts ; contains "a" $d.port ; containsAll $d.hosts $d.hosts
containsAny $d.hosts "xa" ; containsNone $d.hosts "x" ; containsNotAll $d.hosts "a"
sprig_dict "a/b" 1 "a/c/d" 2 "e" 3 | explodeMap
mergeMap (parseJSON `{"a":1,"b":"","m":{"x":1}}`) (parseJSON `{"a":2,"b":2,"c":2,"m":{"x":2,"y":2}}`)
mergeMapWithOverride (parseJSON `{"a":1,"b":1,"m":{"x":1,"z":1}}`) (parseJSON `{"a":2,"b":"","m":{"x":2}}`)
7 | add 2 ; 7 | subtract 2 ; 7 | multiply 1.5 ; 7 | divide 2 ; 7 | divide 2.0 ; -7 | modulo 2 ; minimum 1 2.5
maximum 1 2.5
env "COLOUR" ; env "UNSET" ; envOrDefault "UNSET" "x" ; mustEnv "COLOUR" ; file "../note"
timestamp | len ; timestamp "unix" | len ; timestamp "Z07:00 MST .000" | len ; sprig_toDate "2006-01-02" "2024-01-01"
(sprig_toDate "2006-01-02" "2024-02-08" | sprig_mustDateModify "37h").Format "Mon Jan _2 2006 3:04pm 002 -07 Z0700"
sprig_toDate "2006-01-02T15:04:05Z07:00" "2024-02-28T10:00:00.5Z" | sprig_unixEpoch
(sprig_toDate "2006-01-02T15:04:05Z07:00" "2024-02-28T10:00:00.5+01:00").UTC.Format "15:04:05.000 05.999"
sprig_default "x" $d.absent ; sprig_default "x" $d.zero ; sprig_empty $d.empty ; sprig_coalesce "" 0 "a"
sprig_all 1 "" ; sprig_any 1 "" ; sprig_ternary "a" "b" false ; sprig_deepEqual $d $d ; sprig_kindOf $d.port
sprig_kindIs "slice" $d.hosts ; sprig_typeOf $d.on ; sprig_typeIs "string" $d.user ; sprig_upper "a" ; sprig_lower "A"
sprig_title "a b-c d_e o'n" ; sprig_trim " a " ; sprig_trimAll "$" "$5$" ; sprig_trimPrefix "a" "ab"
sprig_trimSuffix "b" "ab"
sprig_nospace "a b" ; sprig_replace "a" "b" "aa" ; sprig_contains "a" "ba" ; sprig_hasPrefix "a" "ba"
sprig_hasSuffix "a" "ba"
sprig_indent 2 $d.lines ; sprig_nindent 2 "a" ; sprig_repeat 2 "ab" ; sprig_substr 1 9 "abc" ; sprig_trunc 2 "abc"
sprig_trunc -2 "abc" ; sprig_quote $d.password $d.none $d.port ; sprig_squote "a" 1 ; sprig_cat "a" 1 nil
sprig_toString $d.hosts ; sprig_toStrings $o.numbers ; sprig_join "," $o.numbers ; sprig_sortAlpha $d.hosts
sprig_splitList "," "a,b," ; (sprig_split "," "a,b")._1 ; sprig_splitn "," 2 "a,b,c" ; sprig_base "a/b/"
sprig_regexMatch "a+" "baa" ; sprig_regexFind "a+" "baa" ; sprig_regexFindAll "a" "aaa" 2
sprig_regexSplit ",+" "a,,b,c" -1
sprig_regexReplaceAll "(a)" "bab" "${1}x" ; sprig_mustRegexReplaceAllLiteral "(a)" "bab" "$1"
sprig_b64enc "a" ; sprig_b64dec "YQ==" ; sprig_sha1sum "a" ; sprig_sha256sum "a" ; sprig_sha512sum "a"
sprig_toJson $d.password ; sprig_toRawJson $d.password ; sprig_toPrettyJson $d.hosts ; sprig_fromJson "{"
sprig_mustFromJson "[1]"
sprig_urlJoin (sprig_dict "scheme" "smtps" "host" "h:25" "userinfo" "u:p%2Fa@s!s$")
sprig_urlJoin (sprig_dict "scheme" "https" "host" "h" "path" "a b/c" "query" "q=1" "fragment" "f g")
sprig_list 1 "a" nil ; sprig_first $d.hosts ; sprig_last $d.hosts ; sprig_rest $d.hosts ; sprig_initial $d.hosts
sprig_append $d.hosts 1 ; sprig_prepend $d.hosts 1 ; sprig_concat $d.hosts $d.hosts ; sprig_reverse (sprig_list 1 2)
sprig_compact (sprig_list "" "a" 0) ; sprig_slice $d.hosts 1 2 ; sprig_uniq $d.hosts ; sprig_without $d.hosts "b"
sprig_has "a" $d.hosts
sprig_get $d "absent" ; sprig_hasKey $d "none" ; sprig_set (sprig_dict "a") "b" 1 ; sprig_unset (sprig_dict "a" 1) "a"
sprig_keys $d | sprig_sortAlpha ; sprig_values $d.nested.deep ; sprig_pick $d "user" "x" ; sprig_omit $d.nested "list"
sprig_pluck "user" $d $o ; sprig_dig "nested" "deep" "er" "no" $d ; sprig_dig "x" "no" $d ; sprig_deepCopy $d.nested
sprig_merge (sprig_dict "a" 1) (sprig_dict "a" 2 "b" 2) ; sprig_mergeOverwrite (sprig_dict "a" 1) (sprig_dict "a" 2)
sprig_add $d.port "1" 2.9 ; sprig_add1 1 ; sprig_sub 1 2 ; sprig_mul 2 3 ; sprig_div 7 2 ; sprig_mod 7 2
sprig_max 1 3 2 ; sprig_min 2 1
sprig_floor 1.5 ; sprig_ceil "1.5" ; sprig_round 1.255 1 ; sprig_int $d.port ; sprig_int64 "x"
sprig_float64 $d.ratio ; sprig_atoi "7"
parseYAML "mode: 0755" ; base64Decode "YR==" ; printf "%#q %#q %#o" "a" "\n" 0
sprig_until 3 ; sprig_until -2 ; sprig_untilStep 1 8 3
"""

# Each follows the same preamble as an expression.
TEMPLATES = [
    "a \n {{- 1 -}} \r\n b {{- /* a\ncomment */ -}} c{{/* another */}} {{ -1 }} {{\n2\n}}\r\n",
    "{{ if $d.zero }}a{{ end }}{{ if $d.none }}b{{ else if $d.empty }}c{{ else if $d.on }}d{{ else }}e{{ end }}",
    "{{ with $d.absent }}a{{ else with $x := $d.user }}{{ . }}{{ $x }}{{ end }}{{ with.Auth }}b{{ else }}c{{ end }}",
    "{{ range $key, $value := $d.nested }}{{ $key }}={{ $value }},{{ end }}{{ range $d.absent }}a{{ else }}b{{ end }}",
    "{{ range $i := 9 }}{{ if eq $i 1 }}{{ continue }}{{ else if eq . 4 }}{{ break }}{{ end }}{{ $i }}{{ end }}",
    '{{ range loop 2 }}{{ . }}{{ end }}{{ range $i := loop "5" 7 }}{{ $i }}{{ end }}',
    "{{ $x := 1 }}{{ range $d.hosts }}{{ $x = . }}{{ $x := 2 }}{{ $x }}{{ end }}{{ $x }}",
    '{{ block "b" $d.user }}[{{ . }}{{ $ }}]{{ end }}{{ template "b" }}{{ executeTemplate "b" 1 | toJSON }}',
    '{{ block "r" 3 }}{{ if . }}{{ . }}{{ template "r" (subtract 1 .) }}{{ end }}{{ end }}',
    '{{ scratch.Set "a" 1 }}{{ 2 | scratch.SetX "a" }}{{ scratch.Get "a" }}{{ scratch.Key "b" }}{{ scratch.Get "b" }}',
    '{{ scratch.MapSet "m" "b" 1 }}{{ scratch.MapSetX "m" "b" 2 }}{{ scratch.MapSet "m" "a" 3 }}'
    '{{ scratch.MapValues "m" }}',
    '{{ $m := sprig_dict }}{{ $all := sprig_list $m }}{{ $_ := sprig_set $m "a" 1 }}{{ $all }}',
    '{{ range secrets "secret/" }}'
    '{{ . }}:{{ (secret (print "secret/" .)).Data.data.user }} {{ end }}{{ secrets "secret/no" }}',
    '{{ (secret "secret/data/app?version=1").Data.data }} {{ (secret (print "secret/" $d.user)).Data.data.user }}',
    '{{ (secret "sys/tools/hash" "input = YQ==" "").Data.sum }}',
    '{{ secret "sys/tools/hash" "input=Yg==" | toJSON | regexReplaceAll "[-0-9a-f]{36}" "ID" }}',
    '{{ with (secret "auth/token/create" "policies=a" "ttl=1h").Auth }}'
    "{{ .Policies }} {{ .LeaseDuration }} {{ .Renewable }}{{ end }}",
    '{{ with pkiCert "pki/issue/any" "common_name=a" }}{{ .CA }}{{ .CAChain }}{{ eq .Cert .Data.Cert }}'
    '{{ print .Cert .Key | regexReplaceAll "(?m)^[^-]+\\n" "" }}{{ end }}',
    '{{ $d.user | writeToFile "extra/file" "" "" "0640" }}'
    '{{ $d.user | writeToFile "extra/file" "" "" "0640" "append,newline" }}',
]
PREAMBLE = '{{ $o := (secret "secret/odd").Data.data }}{{ with and $o (secret "secret/app") }}{{ $d := .Data.data }}'


class TemplateLanguage(harness.DevCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for path, body in [
            ("secret/data/app", {"data": {"user": "first"}}),
            ("secret/data/app", {"data": APP}),
            ("secret/data/odd", {"data": ODD}),
            ("sys/mounts/pki", {"type": "pki"}),
            ("pki/root/generate/internal", {"common_name": "root", "key_type": "ec", "ttl": "48h"}),
            ("pki/roles/any", {"allow_any_name": True, "key_type": "ec", "ttl": "1h"}),
        ]:
            answer = cls.server.write(path, body)
            assert answer.status in (200, 204), answer
        pathlib.Path(cls.folder, "token").write_text(cls.server.token)
        pathlib.Path(cls.folder, "note").write_text("a note\n")

    def render(self, program, blocks):
        """Runs an agent until it has rendered each block into a file that is named after its position."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        method = {"type": "token_file", "config": {"token_file_path": f"{self.folder}/token"}}
        configuration = {
            "exit_after_auth": True,
            "vault": {"address": self.server.address},
            "auto_auth": {"method": [method]},
            "template_config": {"exit_on_retry_failure": True},
            "template": [block | {"destination": f"{folder}/{index}"} for index, block in enumerate(blocks)],
        }
        (folder / "agent.json").write_text(json.dumps(configuration))
        done = subprocess.run(
            [program, "agent", "-config=agent.json"],
            cwd=folder,
            env=harness.clean_env(folder, COLOUR="blue", TZ="UTC"),
            capture_output=True,
            text=True,
            timeout=harness.COMMAND_SECONDS_MAX,
        )
        return folder, done.returncode, done.stdout + done.stderr

    def test_templates_render_the_same_bytes_as_in_vault(self):
        expressions = [one for line in EXPRESSIONS.strip().splitlines() for one in line.split(" ; ")]
        texts = [f"{{{{ {expression} }}}}" for expression in expressions] + TEMPLATES
        # One file holds them all, because Vault evaluates every template again whenever a secret arrives.
        blocks = [
            {"contents": PREAMBLE + "<next>".join(texts) + "{{ end }}"},
            {"contents": '{{ a }}<%- env "COLOUR" -%> .', "left_delimiter": "<%", "right_delimiter": "%>"},
        ]
        results = []
        for program in (Vault().program(), harness.STRONGROOM):
            folder, status, log = self.render(program, blocks)
            self.assertEqual(status, 0, log)
            written = folder / "extra/file"
            outputs = dict(zip(texts, (folder / "0").read_bytes().split(b"<next>"), strict=True))
            outputs["delimiters"] = (folder / "1").read_bytes()
            outputs["writeToFile"] = (written.read_bytes(), written.stat().st_mode)
            results.append(outputs)
        theirs, ours = results
        different = [
            f"{text}\n  Vault: {theirs[text]}\n  ours:  {ours[text]}" for text in ours if ours[text] != theirs[text]
        ]
        self.assertFalse(different, "\n" + "\n".join(different))

    def test_errors_name_the_line_and_show_no_secret(self):
        for action, error in [
            ('key "a"', '"key" is not supported: it needs Consul'),
            ("$d.password | parseInt", "parseInt: the string is not an integer"),
            ("$d.absent", 'map has no entry for key "absent"'),
        ]:
            with self.subTest(action):
                text = f'{PREAMBLE}{{{{ writeToFile "extra" "" "" "0600" "a" }}}}\n{{{{ {action} }}}}{{{{ end }}}}'
                folder, status, log = self.render(
                    harness.STRONGROOM, [{"contents": text, "error_on_missing_key": True}]
                )
                self.assertNotEqual(status, 0, log)
                self.assertRegex(log.replace('\\"', '"'), f"line 2: .*{re.escape(error)}")
                self.assertNotIn("p@ss", log)
                self.assertEqual([path.name for path in folder.iterdir()], ["agent.json"])


class Manual(harness.DevCase):
    def test_example_renders_what_the_page_shows(self):
        output = manual.run_example(self.server, "applications/template-language.md", "Example", self.folder)
        page = (harness.ROOT / "docs/applications/template-language.md").read_text()
        shown = re.search(r"```text\n(.*?)```", page, re.DOTALL)[1]
        self.assertTrue(output.endswith(shown), output)
