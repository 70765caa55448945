/**
 * Edits one key. Every write names the revision that the user saw (`cas`), and keeps the key's flags and TTL. A change
 * by someone else is shown as soon as it arrives, and is overwritten only on request.
 */
import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import type { KvShape, SourceFailure } from "../../../api/index.ts";
import { count, formatDuration } from "../../../base/text/index.ts";
import { request } from "../../live/request.ts";
import { segment } from "../../live/sources.ts";
import { Facts, Notice } from "../../widgets/layout.tsx";
import { Failure } from "../../widgets/loaded.tsx";
import { Output } from "../../widgets/text.tsx";
import { drafts, setDraft } from "./drafts.ts";
import { bytesOf, fromBase64, textOf, type ValueText } from "./value-text.ts";

type Result =
  | { readonly kind: "sending" | "invalid" }
  | { readonly kind: "saved"; readonly revision: number }
  | { readonly kind: "deleted" }
  | { readonly kind: "failed"; readonly action: string; readonly failure: SourceFailure };

const encodings = { text: "text", crlf: "text with CRLF", base64: "binary, as Base64" } as const;

const takeFocus = (button: HTMLElement | null) => button?.focus();

/** `entry` is absent if the key does not exist. */
export function Editor({ name, entry }: { name: string; entry: KvShape | undefined }) {
  const result = useSignal<Result | undefined>(undefined);
  /** Revision that the user is asked to confirm the deletion of. */
  const deleting = useSignal<number | undefined>(undefined);
  const bytes = useMemo(() => fromBase64(entry?.value ?? ""), [entry?.value]);
  const stored = useMemo(() => textOf(bytes), [bytes]);
  const revision = entry?.modifyRevision ?? 0;
  const draft = drafts.value.get(name);
  const shown = draft ?? stored;
  const isSending = result.value?.kind === "sending";
  const hasConflict = draft !== undefined && draft.cas !== revision && !isSending;
  const path = `/v1/heddle/kv/${segment(name)}`;

  const edit = ({ encoding, text }: ValueText) => {
    result.value = undefined;
    setDraft(name, { encoding, text, cas: draft?.cas ?? revision });
  };
  const save = async (cas: number) => {
    const body = bytesOf(shown);
    result.value = { kind: body ? "sending" : "invalid" };
    if (!body) return;
    const ttl = entry?.ttlMs === undefined ? "" : `&ttl=${entry.ttlMs}ms`;
    const query = `cas=${cas}&flags=${entry?.flags ?? 0}${ttl}`;
    const { body: done, failure } = await request<{ revision: number }>("PUT", `${path}?${query}`, { body });
    result.value = failure
      ? { kind: "failed", action: "save this key", failure }
      : { kind: "saved", ...done };
    if (done) setDraft(name, undefined);
  };
  const remove = async (cas: number) => {
    deleting.value = undefined;
    result.value = { kind: "sending" };
    const { failure } = await request("DELETE", `${path}?cas=${cas}`);
    result.value = failure ? { kind: "failed", action: "delete this key", failure } : { kind: "deleted" };
    if (!failure) setDraft(name, undefined);
  };
  const load = async (input: HTMLInputElement) => {
    const [file] = input.files ?? [];
    if (file) edit(textOf(new Uint8Array(await file.arrayBuffer())));
    input.value = "";
  };
  const discard = () => {
    result.value = undefined;
    setDraft(name, undefined);
  };
  const canSave = !isSending && !hasConflict && (draft !== undefined || !entry);
  const saveDraft = () => canSave && void save(draft?.cas ?? revision);

  return (
    <>
      {entry ? (
        <Facts
          facts={{
            Revision: revision,
            Size: count(bytes.length, "byte"),
            Flags: entry.flags !== "0" && entry.flags,
            TTL: entry.ttlMs !== undefined && `${formatDuration(entry.ttlMs)}; saving renews it`,
            "Locked by session": entry.session,
          }}
        />
      ) : (
        <p class="muted">This key does not exist. Saving creates it.</p>
      )}
      <label class="field">
        Value ({encodings[shown.encoding]})
        <textarea
          rows={Math.min(24, Math.max(8, shown.text.split("\n", 24).length + 1))}
          spellcheck={false}
          autocapitalize="none"
          readOnly={isSending}
          value={shown.text}
          onInput={({ currentTarget }) => edit({ encoding: shown.encoding, text: currentTarget.value })}
          onKeyDown={({ key, ctrlKey, metaKey }) => key === "Enter" && (ctrlKey || metaKey) && saveDraft()}
        />
      </label>
      {hasConflict && (
        <Notice tone="warn">
          <strong>Someone else {entry ? "changed" : "deleted"} this key while you were editing.</strong>{" "}
          {entry && `This is revision ${revision}:`}
          {entry && <Output text={stored.text || "(empty)"} />}
          <div class="actions">
            <button type="button" onClick={() => void save(revision)}>
              {entry ? "Overwrite it with my value" : "Create it again with my value"}
            </button>
          </div>
        </Notice>
      )}
      {!hasConflict && result.value && <ResultNotice result={result.value} />}
      {deleting.value === undefined ? (
        <div class="actions">
          <button type="button" class="primary" disabled={!canSave} onClick={saveDraft} title="Ctrl+Enter">
            Save
          </button>
          <button type="button" disabled={!draft || isSending} onClick={discard}>
            Discard changes
          </button>
          <label class="button">
            Load a file
            <input type="file" class="unseen" onChange={({ currentTarget }) => void load(currentTarget)} />
          </label>
          <button type="button" disabled={!entry} onClick={() => download(name, bytes)}>
            Download
          </button>
          <button
            type="button"
            class="danger apart"
            disabled={!entry}
            onClick={() => (deleting.value = revision)}
          >
            Delete
          </button>
        </div>
      ) : (
        <div class="actions">
          <strong>Delete this key?</strong>
          <button type="button" ref={takeFocus} onClick={() => (deleting.value = undefined)}>
            Keep it
          </button>
          <button type="button" class="danger" onClick={() => void remove(deleting.value ?? revision)}>
            Delete it
          </button>
        </div>
      )}
    </>
  );
}

function ResultNotice({ result }: { result: Result }) {
  switch (result.kind) {
    case "sending":
      return null;
    case "invalid":
      return <Notice tone="bad">This is not valid Base64. Correct it, or load a file.</Notice>;
    case "saved":
      return <Notice tone="good">Saved as revision {result.revision}.</Notice>;
    case "deleted":
      return <Notice tone="good">The key is deleted.</Notice>;
    case "failed":
      if (result.failure.status !== 409) return <Failure failure={result.failure} action={result.action} />;
      return <Notice tone="warn">Someone else changed this key first, so nothing was written.</Notice>;
    default:
      return result satisfies never;
  }
}

function download(key: string, bytes: Uint8Array<ArrayBuffer>): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
  link.download = key.split("/").findLast(Boolean) ?? "value";
  link.click();
  URL.revokeObjectURL(link.href);
}
