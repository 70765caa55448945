/** The versions of a key that its history rule keeps. Restoring one fills the editor; only saving writes it. */
import type { KvVersionShape } from "../../../api/index.ts";
import { count, formatAge } from "../../../base/text/index.ts";
import { sources } from "../../live/sources.ts";
import { useFeed } from "../../live/stream.ts";
import { Section } from "../../widgets/layout.tsx";
import { Loaded } from "../../widgets/loaded.tsx";
import { type Column, Table } from "../../widgets/table.tsx";
import { Output, Time } from "../../widgets/text.tsx";
import { drafts, mayReplaceDraft } from "./drafts.ts";
import { fromBase64, textOf } from "./value-text.ts";

/** `revision` is the key's current one; 0 if it does not exist. */
export function History({ name, revision }: { name: string; revision: number }) {
  const rules = useFeed(sources.historyRules).value.value;
  const rule = rules?.findLast(({ prefix }) => name.startsWith(prefix));
  const restore = (value: string) => {
    if (!mayReplaceDraft(name)) return;
    drafts.set(name, { ...textOf(fromBase64(value)), cas: revision });
    document.querySelector("textarea")?.focus();
  };
  const columns: readonly Column<KvVersionShape>[] = [
    { title: "Revision", cell: (version) => version.revision, class: "number" },
    { title: "Time", cell: ({ at }) => <Time atMs={Date.parse(at)} /> },
    { title: "Value", cell: (version) => <Version {...version} />, class: "wide" },
    {
      title: "Action",
      cell: ({ value, revision: own }) =>
        own === revision ? (
          <span class="muted">current</span>
        ) : (
          value !== undefined && (
            <button type="button" class="link" onClick={() => restore(value)}>
              Restore
            </button>
          )
        ),
    },
  ];
  const hint = (
    <>
      No history rule covers this key. <code>PUT /v1/heddle/history-rules/PREFIX</code> adds one.
    </>
  );
  return (
    <Section
      title="History"
      note={rule && `up to ${count(rule.versions, "version")}, for ${formatAge(rule.ageMs)}`}
    >
      <Loaded feed={sources.history(name)} what="the history">
        {(versions) => (
          <Table
            label="History"
            rows={versions}
            columns={columns}
            keyOf={(version) => String(version.revision)}
            empty={rule || !rules ? "No versions yet." : hint}
            pageRows={10}
          />
        )}
      </Loaded>
    </Section>
  );
}

function Version({ action, value }: KvVersionShape) {
  if (value === undefined) return <span class="muted">{action === "expire" ? "expired" : "deleted"}</span>;
  const bytes = fromBase64(value);
  const { encoding, text } = textOf(bytes);
  const isShown = encoding !== "base64" && text.trim() !== "";
  return isShown ? <Output text={text} /> : <span class="muted">{count(bytes.length, "byte")}</span>;
}
