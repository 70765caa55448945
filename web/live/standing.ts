/**
 * Decides how far the page may be believed, for one feed and for the view as a whole. The header, the frame of the view
 * and `Loaded` all draw from here, so a view needs no rule of its own.
 */
import { computed, signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { Answer } from "./answer.ts";
import { nowMs } from "./clock.ts";
import type { Feed } from "./feed.ts";
import { sources } from "./sources.ts";
import { followed, loss } from "./stream.ts";
import { token } from "./token.ts";

/** The worst first. `old`: the feed has failed or is cut off. `snapshot`: it was true at a stated time. */
const standings = ["old", "updating", "refused", "snapshot", "live"] as const;
export type Standing = (typeof standings)[number];

const { rights } = sources;

export const hasTokenEnded = computed(() => {
  const { expiresAtMs = Number.POSITIVE_INFINITY } = rights.value.value ?? {};
  return (
    token.value !== "" &&
    (rights.failure.value?.code === "REGISTRY_TOKEN_UNKNOWN" || nowMs.value > expiresAtMs)
  );
});

/** The rights are read from a server's memory, so only an outage makes that fail. */
export const lacksServer = computed(() => ![undefined, 403].includes(rights.failure.value?.status));

export const tenant = computed(() => rights.value.value?.narrowed?.tenant ?? rights.value.value?.tenant);

/** False also while it is unknown whose token the page has. */
export const isOperator = computed(
  () =>
    !hasTokenEnded.value && tenant.value === undefined && Boolean(rights.value.value ?? rights.failure.value),
);

export function standingOf(feed: Feed<unknown>): Standing {
  const status = feed.failure.value?.status;
  if (status === 403) return "refused";
  if (feed instanceof Answer) return feed.isCurrent.value ? "snapshot" : "updating";
  // A status is observed, and not read from the store.
  const lacksStore = rights.storeLostForMs.value !== undefined && !feed.path.startsWith("/v1/heddle/status");
  if (loss.value || lacksStore || (status !== undefined && status !== 404)) return "old";
  return feed.isCurrent.value ? "live" : "updating";
}

const shown = signal<readonly { readonly feed: Feed<unknown> }[]>([]);

/** Makes the feed count for the view while the component is mounted. */
export function useStanding(feed: Feed<unknown>): Standing {
  useLayoutEffect(() => {
    const own = { feed };
    shown.value = [...shown.peek(), own];
    return () => {
      shown.value = shown.peek().filter((each) => each !== own);
    };
  }, [feed]);
  return standingOf(feed);
}

/** A feed that only adds details, such as the number of problems, counts unless it is refused. */
export const viewStanding = computed(() => {
  const details = [rights, ...followed.value].map(standingOf).filter((each) => each !== "refused");
  const all = [...details, ...shown.value.map(({ feed }) => standingOf(feed))];
  return standings.find((each) => all.includes(each)) ?? "live";
});
