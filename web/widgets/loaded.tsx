/** Shows the data of a feed with its standing, or why there is none: loading, denied and failed never look like an empty list. */
import type { ComponentChildren } from "preact";
import type { SourceFailure } from "../../api/index.ts";
import { askForToken, FirstTokenHint } from "../frame/token-dialog.tsx";
import { Answer } from "../live/answer.ts";
import type { StreamedFeed } from "../live/feed.ts";
import { mayHide, type Resource } from "../live/rights.ts";
import { sources } from "../live/sources.ts";
import { hasTokenEnded, tenant, useStanding } from "../live/standing.ts";
import { useFeed } from "../live/stream.ts";
import { token } from "../live/token.ts";
import { Notice } from "./layout.tsx";
import { Time } from "./text.tsx";

interface LoadedProps<T> {
  readonly feed: StreamedFeed<T> | Answer<T>;
  /** Object of "read", for example `networks`. For an answer it completes "Cannot …". */
  readonly what: string;
  /** Shown for status 404. */
  readonly missing?: ComponentChildren;
  /** Shows nothing while the feed loads. */
  readonly isQuiet?: boolean;
  readonly children: (value: T) => ComponentChildren;
}

export function Loaded<T>({ feed, what, missing, isQuiet, children }: LoadedProps<T>) {
  const isAnswer = feed instanceof Answer;
  useFeed(isAnswer ? undefined : feed);
  const standing = useStanding(feed);
  const value = feed.value.value;
  const isMissing = feed.isMissing.value && missing !== undefined;
  const isKnown = isMissing || value !== undefined;
  const failure = isMissing && feed.failure.value?.status === 404 ? undefined : feed.failure.value;
  if (!isKnown && !failure)
    return isQuiet ? null : <p class="empty">{standing === "old" ? "Not loaded." : "Loading…"}</p>;
  return (
    <>
      {failure && (
        <Failure failure={failure} action={isAnswer ? what : `${isKnown ? "update" : "read"} ${what}`} />
      )}
      {isKnown && (
        <div class="stack loaded" data-standing={standing}>
          {isAnswer && (
            <p class="muted">
              Asked <Time atMs={feed.askedAtMs.value} />.{" "}
              <button type="button" class="link" onClick={() => void feed.ask()}>
                Ask again
              </button>
            </p>
          )}
          {value === undefined ? missing : children(value)}
        </div>
      )}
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
  return rights && tenant.value === undefined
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

export function TokenButton() {
  if (tenant.value !== undefined && !hasTokenEnded.value) return null;
  return (
    <button type="button" class="link" onClick={askForToken}>
      {token.value === "" ? "Enter a token" : "Use another token"}
    </button>
  );
}
