/**
 * Edits one key. Every write names the revision that the user saw (`cas`), and keeps the key's flags and TTL. A change
 * by someone else is shown as soon as it arrives, and is overwritten only on request.
 *
 * Always holds: a draft ends only when the user discards it, or the key has its value. The user may type during a write.
 */
import { batch, useSignal } from "@preact/signals";
import { useLayoutEffect, useMemo } from "preact/hooks";
import type { KvShape, SourceFailure } from "../../../api/index.ts";
import { count, formatDuration } from "../../../base/text/index.ts";
import { request } from "../../live/request.ts";
import { segment, sources } from "../../live/sources.ts";
import { restartStream, useFeed } from "../../live/stream.ts";
import { Facts, Notice } from "../../widgets/layout.tsx";
import { Failure } from "../../widgets/loaded.tsx";
import { Output } from "../../widgets/text.tsx";
import { drafts, mayReplaceDraft } from "./drafts.ts";
import { bytesOf, fromBase64, textOf, toBase64, type ValueText } from "./value-text.ts";

/** With `revision`, a result holds only while the key has that one. */
type Result = { readonly revision?: number } & (
  | { readonly kind: "invalid" | "saved" | "deleted" }
  | { readonly kind: "failed"; readonly action: string; readonly failure: SourceFailure }
);

const encodings = {
  text: "text",
  crlf: "text with CRLF",
  mixed: "text; ␍ is a carriage return",
  base64: "binary, as Base64",
} as const;

const takeFocus = (button: HTMLElement | null) => button?.focus();

/** `entry` is absent if the key does not exist. */
export function Editor({ name, entry }: { name: string; entry: KvShape | undefined }) {
  const result = useSignal<Result | undefined>(undefined);
  const isSending = useSignal(false);
  /** Revision that the user is asked to confirm the deletion of. */
  const deleting = useSignal<number | undefined>(undefined);
  const bytes = useMemo(() => fromBase64(entry?.value ?? ""), [entry?.value]);
  const stored = useMemo(() => textOf(bytes), [bytes]);
  const ownership = useFeed(sources.keyOwner(name));
  const owner = ownership.value.value;
  const revision = entry?.modifyRevision ?? 0;
  const draft = drafts.all.value.get(name);
  const shown = draft ?? stored;
  const hasArrived = entry !== undefined && draft?.sent === entry.value && draft.cas !== revision;
  const hasConflict = draft !== undefined && draft.cas !== revision && !hasArrived && !isSending.value;
  // A browser resolves these names in a path, however they are encoded.
  const isUnreachable = name === "." || name === "..";
  const isFixed = isUnreachable || owner?.isOwned === true;
  const path = `/v1/heddle/kv/${segment(name)}`;

  const edit = ({ encoding, text }: ValueText) => {
    result.value = undefined;
    drafts.set(name, { cas: revision, ...drafts.all.peek().get(name), encoding, text });
  };
  /** What the user has typed since the write stays a draft, on top of the new revision. */
  const settle = (saved: Pick<KvShape, "value" | "modifyRevision">) => {
    const latest = drafts.all.peek().get(name);
    const typed = latest && bytesOf(latest);
    const isSaved = !latest || (typed && toBase64(typed) === saved.value);
    drafts.set(name, isSaved ? undefined : { ...latest, cas: saved.modifyRevision, sent: undefined });
    result.value = isSaved ? { kind: "saved", revision: saved.modifyRevision } : undefined;
  };
  // The response to a write may be late or lost.
  useLayoutEffect(() => void (hasArrived && settle(entry)));

  const write = async (method: string, query: string, action: string, init?: RequestInit) => {
    result.value = undefined;
    isSending.value = true;
    const { body, failure } = await request<{ revision: number }>(method, `${path}?${query}`, init);
    isSending.value = false;
    // A change of the key removes the doubt about a write without a response.
    if (failure)
      result.value ??= { kind: "failed", action, failure, ...(failure.status === 0 && { revision }) };
    else restartStream();
    return body;
  };
  const save = async (cas: number) => {
    const body = bytesOf(shown);
    if (!body) {
      result.value = { kind: "invalid" };
      return;
    }
    const value = toBase64(body);
    const flags = entry?.flags ?? "0";
    const ttl = entry?.ttlMs === undefined ? "" : `&ttl=${entry.ttlMs}ms`;
    drafts.set(name, { ...shown, cas, sent: value });
    const done = await write("PUT", `cas=${cas}&flags=${flags}${ttl}`, "save this key", { body });
    if (!done) return;
    const created = { key: name, flags, lockIndex: 0, createRevision: done.revision };
    const saved = { ...created, ...entry, value, modifyRevision: done.revision };
    const feed = sources.key(name);
    batch(() => {
      if ((feed.value.peek()?.modifyRevision ?? 0) < done.revision) feed.publish(saved);
      if (drafts.all.peek().get(name)?.sent === value) settle(saved);
    });
  };
  const remove = async (cas: number) => {
    deleting.value = undefined;
    if (!(await write("DELETE", `cas=${cas}`, "delete this key"))) return;
    batch(() => {
      sources.key(name).fail({ status: 404, message: "" });
      if (drafts.all.peek().get(name) === draft) drafts.set(name, undefined);
      result.value = { kind: "deleted", revision: 0 };
    });
  };
  const load = async (input: HTMLInputElement) => {
    const [file] = input.files ?? [];
    if (file && mayReplaceDraft(name)) edit(textOf(new Uint8Array(await file.arrayBuffer())));
    input.value = "";
  };
  const discard = () => {
    result.value = undefined;
    drafts.set(name, undefined);
  };
  const isBusy = isSending.value || !(owner ?? ownership.failure.value);
  const canSave = !isFixed && !isBusy && !hasConflict && (draft !== undefined || !entry);
  const saveDraft = () => canSave && void save(draft?.cas ?? revision);
  const holds = (result.value?.revision ?? revision) === revision && !hasConflict;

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
      {owner?.isOwned && (
        <Notice tone="idle">
          <strong>{owner.set ? `The set ${owner.set}` : "A set"} owns this key.</strong> The servers undo
          other changes, so edit its file and run <code>heddle apply</code>.
        </Notice>
      )}
      {isUnreachable && (
        <Notice tone="idle">
          <strong>A browser cannot write a key of this name.</strong> Use <code>heddle kv</code>.
        </Notice>
      )}
      <label class="field">
        Value ({encodings[shown.encoding]})
        <textarea
          rows={Math.min(24, Math.max(8, shown.text.split("\n", 24).length + 1))}
          spellcheck={false}
          autocapitalize="none"
          readOnly={isFixed}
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
            <button type="button" disabled={isFixed} onClick={() => void save(revision)}>
              {entry ? "Overwrite it with my value" : "Create it again with my value"}
            </button>
          </div>
        </Notice>
      )}
      {holds && result.value && <ResultNotice result={result.value} />}
      {deleting.value === undefined ? (
        <div class="actions">
          <button type="button" class="primary" disabled={!canSave} onClick={saveDraft} title="Ctrl+Enter">
            {isSending.value ? "Saving…" : "Save"}
          </button>
          <button type="button" disabled={!draft || isSending.value} onClick={discard}>
            Discard changes
          </button>
          <label class="button">
            Load a file
            <input
              type="file"
              class="unseen"
              disabled={isFixed}
              onChange={({ currentTarget }) => void load(currentTarget)}
            />
          </label>
          <button type="button" disabled={!entry} onClick={() => download(name, bytes)}>
            Download
          </button>
          <button
            type="button"
            class="danger apart"
            disabled={!entry || isFixed || isSending.value}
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
