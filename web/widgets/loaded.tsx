/** Shows the data of a feed, or why there is none: loading, denied and failed never look like an empty list. */
import type { ComponentChildren } from "preact";
import type { SourceFailure } from "../../api/index.ts";
import { askForToken, FirstTokenHint } from "../frame/token-dialog.tsx";
import type { Feed } from "../live/feed.ts";
import { mayHide, type Resource } from "../live/rights.ts";
import { sources } from "../live/sources.ts";
import { loss, useFeed } from "../live/stream.ts";
import { token } from "../live/token.ts";
import { Notice } from "./layout.tsx";

interface LoadedProps<T> {
  readonly feed: Feed<T>;
  /** Object of "read", for example `networks`. */
  readonly what: string;
  /** Shown for status 404. */
  readonly missing?: ComponentChildren;
  readonly children: (value: T) => ComponentChildren;
}

export function Loaded<T>({ feed, what, missing, children }: LoadedProps<T>) {
  useFeed(feed);
  const value = feed.value.value;
  const failure = feed.failure.value;
  if (failure?.status === 404 && missing !== undefined) return <>{missing}</>;
  if (value === undefined && !failure) return <p class="empty">{loss.value ? "Not loaded." : "Loading…"}</p>;
  return (
    <>
      {failure && <Failure failure={failure} action={`${value === undefined ? "read" : "update"} ${what}`} />}
      {value !== undefined && <div class={failure ? "stack outdated" : "stack"}>{children(value)}</div>}
    </>
  );
}

/** `action` completes "Cannot …". */
export function Failure({ failure, action }: { failure: SourceFailure; action: string }) {
  const { status, code } = failure;
  // The route that an agent failed to forward means nothing to the reader.
  const message = failure.message.replace(/^(No cluster leader: )?forward \w+ \S+: /, "");
  if (status === 403 && !message.includes("--http-host")) {
    return (
      <Notice tone="warn">
        <strong>No permission to {action}.</strong> {message} <TokenButton />{" "}
        {token.value === "" && <FirstTokenHint />}
      </Notice>
    );
  }
  const isOlder = status === 404 && code === undefined;
  return (
    <Notice tone="warn">
      <strong>Cannot {action}.</strong>{" "}
      {isOlder ? "The server runs an earlier release; upgrade it." : message}
    </Notice>
  );
}

/** Returns the kinds among `resources` of which the token may not read every entry. */
export function hiddenKinds(...resources: readonly Resource[]): readonly Resource[] {
  const rights = sources.rights.value.value;
  // A tenant sees all that exists for it.
  return rights && rights.tenant === undefined
    ? resources.filter((resource) => mayHide(rights, resource))
    : [];
}

export function RightsNote({ kinds }: { kinds: readonly Resource[] }) {
  if (kinds.length === 0) return null;
  return (
    <Notice tone="idle">
      <strong>Entries may be hidden.</strong> {token.value === "" ? "Anonymous clients" : "This token"} may
      not read every {kinds.join(" and every ")}. <TokenButton />
    </Notice>
  );
}

function TokenButton() {
  if (sources.rights.value.value?.tenant !== undefined) return null;
  return (
    <button type="button" class="link" onClick={askForToken}>
      {token.value === "" ? "Enter a token" : "Use another token"}
    </button>
  );
}
