import { Download, UserSearch } from "lucide-preact";
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { type Need, useDenial } from "../../api/capabilities";
import { write } from "../../api/client";
import { Badge, Button, Card, type Column, Empty, Form, Loaded, Notice, Page, Table } from "../../components";
import { download } from "../../lib/files";
import { count, label } from "../../lib/format";
import { useLoad } from "../../lib/hooks";
import { href, navigate, queryParam } from "../../lib/router";
import { type Question, QuestionFields, type Rule, RuleLink, Suggestion } from "./Question";

interface Holder {
  kind: string;
  name: string;
  id: string;
  rules: Rule[];
  via?: string[];
  conditions?: string[];
  reason?: string;
  members_elsewhere?: number;
}

const LISTS = [
  ["policies", "Policies", "policies"],
  ["groups", "Groups", "groups"],
  ["logins", "Roles and users", "roles and users"],
  ["entities", "Entities", "entities"],
  ["blocked", "Refused despite a policy that allows it", "refused holders"],
] as const;

type List = (typeof LISTS)[number][0];

interface Answer extends Question, Record<List, Holder[]> {
  mount: string | null;
  sudo_required: boolean;
  open_to: string | null;
  suggested_path: string | null;
  totals: Record<List, number>;
  next: string | null;
  not_covered: string[];
}

const ROUTE = "sys/policies/who-can";
const NEED: Need = [ROUTE, "update", "sudo"];

export function WhoCan(): VNode {
  const [path, operation] = [queryParam("path") ?? "", queryParam("operation") ?? "read"];
  const [form, setForm] = useState({ path, operation });
  useLayoutEffect(() => setForm({ path, operation }), [path, operation]);
  const [isWhole, setWhole] = useState(false);
  const denial = useDenial(NEED);
  const load = useLoad(
    async (signal) => (path ? readAnswer({ path, operation }, isWhole, signal) : null),
    [path, operation, isWhole],
  );
  const ask = (question: Question): void => {
    if (question.path === path && question.operation === operation) load.reload();
    else navigate(href("/who-can", { ...question }));
    setWhole(false);
  };
  const save = async (): Promise<void> =>
    download("who-can.json", JSON.stringify(await readAnswer({ path, operation }, true), null, 2));
  return (
    <Page
      title="Who can"
      description="The policies, groups, roles and entities of this namespace that allow a request."
      command={["who-can", `-operation=${operation}`, path || "PATH"]}
      actions={
        load.data && (
          <Button icon={Download} onClick={save}>
            Export JSON
          </Button>
        )
      }
    >
      <div class="who-can-form">
        <Form submitLabel="Ask" needs={NEED} onSubmit={() => ask({ ...form, path: form.path.trim() })}>
          <QuestionFields value={form} onInput={setForm} />
        </Form>
      </div>
      {path && !denial ? (
        <Loaded load={load}>
          {(answer) =>
            answer && (
              <>
                <Suggestion path={answer.suggested_path} onUse={(meant) => ask({ operation, path: meant })} />
                {!answer.suggested_path && <Holders answer={answer} onShowAll={() => setWhole(true)} />}
              </>
            )
          }
        </Loaded>
      ) : (
        <Empty icon={UserSearch} title={denial ? "You do not have access" : "Ask about a path"}>
          {denial ?? "A secret of a KV version 2 engine has data/ in its path, as in secret/data/app."}
        </Empty>
      )}
    </Page>
  );
}

/** Returns the first page, or all pages as one. */
async function readAnswer(question: Question, isWhole: boolean, signal?: AbortSignal): Promise<Answer> {
  const limit = isWhole ? 50_000 : 1000;
  const page = async (after = ""): Promise<Answer> =>
    (await write<Answer>(ROUTE, { ...question, limit, after }, { signal })).data;
  const answer = await page();
  while (isWhole && answer.next) {
    const more = await page(answer.next);
    for (const [list] of LISTS) answer[list] = answer[list].concat(more[list]);
    answer.next = more.next;
  }
  return answer;
}

function Holders({ answer, onShowAll }: { answer: Answer; onShowAll: () => void }): VNode {
  const { totals, operation } = answer;
  const path = <code>{answer.path}</code>;
  if (answer.open_to) {
    return (
      <Notice tone="warning">
        No policy is needed to {operation} {path}. It is open to {answer.open_to}.
      </Notice>
    );
  }
  return (
    <>
      <p role="status">
        <strong>
          {count(totals.policies, "policy", "policies")}, {count(totals.groups, "group")},{" "}
          {count(totals.logins, "role or user", "roles and users")} and {count(totals.entities, "entity", "entities")}
        </strong>{" "}
        can {operation} {path}.{answer.sudo_required && " The path also needs sudo."}
        {!answer.mount && " Nothing is mounted there."}
      </p>
      {answer.next && (
        <Notice tone="warning" action={<Button onClick={onShowAll}>Show all</Button>}>
          Only the first 1,000 holders are listed.
        </Notice>
      )}
      {LISTS.map(
        ([list, title, what]) =>
          answer[list].length > 0 && (
            <section key={list} class="stack tight holders">
              <h2>
                {title} <Badge>{totals[list].toLocaleString("en")}</Badge>
              </h2>
              <Table
                what={what}
                rows={answer[list]}
                rowKey={(holder) => holder.id}
                searchText={answer[list].length > 10 ? (holder) => `${holder.name} ${holder.id}` : undefined}
                columns={COLUMNS}
              />
            </section>
          ),
      )}
      <Card title="What this answer does not cover">
        <ul class="not-covered muted">
          {answer.not_covered.map((note) => (
            <li key={note}>{note}</li>
          ))}
        </ul>
      </Card>
    </>
  );
}

const COLUMNS: Column<Holder>[] = [
  {
    title: "Name",
    cell: (holder) => (
      <>
        <a href={link(holder)}>{holder.name}</a>
        {holder.id.startsWith("auth/") ? (
          <div class="muted">{holder.kind === "mount" ? "Any user without a record" : holder.id}</div>
        ) : (
          holder.reason && <div class="muted">{label(holder.kind)}</div>
        )}
      </>
    ),
  },
  {
    title: "Deciding rule",
    cell: ({ kind, rules, via }) => (
      <>
        {rules.map((rule, index) => (
          <div key={index}>
            <RuleLink rule={rule} /> <code class="muted">{rule.path}</code>
          </div>
        ))}
        {kind === "policy" && rules.length === 0 && <span class="muted">It allows everything.</span>}
        {via && <div class="muted">Through {via.join(", ")}</div>}
      </>
    ),
  },
  {
    title: "Access",
    cell: ({ reason, conditions, members_elsewhere: elsewhere }) => (
      <>
        <Badge tone={reason ? "danger" : conditions ? "warning" : "success"}>
          {reason ? "Refused" : conditions ? "Conditional" : "Allowed"}
        </Badge>
        {(reason ? [reason] : conditions)?.map((text) => (
          <span key={text} class="sentence muted">
            {text.replaceAll("`", '"')}.
          </span>
        ))}
        {elsewhere && <div class="muted">It has {count(elsewhere, "member")} from other namespaces.</div>}
      </>
    ),
  },
];

function link({ kind, name, id }: Holder): string {
  if (kind === "policy") return href(`/policies/acl/${name}`);
  if (kind === "entity") return href(`/entities/${id}`);
  return href(kind === "group" ? `/groups/${id}` : `/manage/${id}`);
}
