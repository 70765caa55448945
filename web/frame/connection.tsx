/** Says whether the view is live, and otherwise which link between the browser and the store is broken. */
import { formatAge } from "../../base/text/index.ts";
import { sources } from "../live/sources.ts";
import { hasTokenEnded, lacksServer, type Standing, viewStanding } from "../live/standing.ts";
import { loss } from "../live/stream.ts";
import { Notice } from "../widgets/layout.tsx";
import { TokenButton } from "../widgets/loaded.tsx";
import { State, Time, type Tone } from "../widgets/text.tsx";

const marks: Readonly<Record<Standing, readonly [Tone, string]>> = {
  old: ["warn", "Outdated"],
  updating: ["idle", "Updating"],
  refused: ["warn", "No permission"],
  snapshot: ["idle", "Snapshot"],
  live: ["good", "Live"],
};

export function ConnectionState() {
  if (hasTokenEnded.value) return <State is="failed">Token ended</State>;
  if (loss.value) return <State is="failed">Disconnected</State>;
  if (lacksServer.value) return <State is="stale">No server</State>;
  if (sources.rights.storeLostForMs.value !== undefined) return <State is="stale">No store</State>;
  const [tone, word] = marks[viewStanding.value];
  return <State is={word} tone={tone} />;
}

export function ConnectionNotice() {
  const storeLostForMs = sources.rights.storeLostForMs.value;
  if (hasTokenEnded.value) {
    return (
      <Notice tone="bad">
        <strong>This token has ended.</strong> It has expired, or was revoked. <TokenButton />
      </Notice>
    );
  }
  if (loss.value) {
    return (
      <Notice tone="bad">
        <strong>This page has lost {location.host}:</strong> {loss.value.reason}. Its last update was{" "}
        <Time atMs={loss.value.sinceMs} />, and it keeps trying to reconnect.
      </Notice>
    );
  }
  if (lacksServer.value) {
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
