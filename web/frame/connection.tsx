/** Says whether the page is live, and otherwise which link between the browser and the store is broken. */
import { computed } from "@preact/signals";
import { formatAge } from "../../base/text/index.ts";
import { sources } from "../live/sources.ts";
import { isUpdating, loss } from "../live/stream.ts";
import { Notice } from "../widgets/layout.tsx";
import { State, Time } from "../widgets/text.tsx";

/** The rights are read from a server's memory with any token, so only an outage or an unknown token makes that fail. */
const serverFailure = computed(() => {
  const failure = sources.rights.failure.value;
  return failure?.status === 403 ? undefined : failure;
});

export const isOutdated = computed(() => loss.value !== undefined);

export function ConnectionState() {
  if (loss.value) return <State is="failed">Disconnected</State>;
  if (serverFailure.value) return <State is="stale">No server</State>;
  if (sources.rights.storeLostForMs.value !== undefined) return <State is="stale">No store</State>;
  return isUpdating.value ? <State is="unknown">Updating</State> : <State is="ok">Live</State>;
}

export function ConnectionNotice() {
  const storeLostForMs = sources.rights.storeLostForMs.value;
  if (loss.value) {
    return (
      <Notice tone="bad">
        <strong>This page has lost {location.host}:</strong> {loss.value.reason}. Its last update was{" "}
        <Time atMs={loss.value.sinceMs} />, and it keeps trying to reconnect.
      </Notice>
    );
  }
  if (serverFailure.value) {
    return (
      <Notice tone="bad">
        <strong>This node reaches no server.</strong> Its own status is live; everything else may be outdated.
      </Notice>
    );
  }
  if (storeLostForMs === undefined) return null;
  return (
    <Notice tone="bad">
      <strong>The server has lost its store.</strong> Services, nodes and keys are {formatAge(storeLostForMs)}{" "}
      old, and cannot be changed.
    </Notice>
  );
}
