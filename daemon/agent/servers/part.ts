/**
 * The part that keeps the learned servers useful: it verifies them, saves them, and leaves a crowded server. The connection
 * loads and learns the list, because it needs the list before this part opens. An agent that learns nothing sets no timer.
 */
import type { ComponentStatus } from "../../../api/index.ts";
import { familyOf } from "../../../base/addr/index.ts";
import { Runner } from "../../../base/clock/index.ts";
import {
  addressesOfServer,
  firstRoute,
  isSocket,
  onlyServer,
  routesTo,
  sharesFamily,
  withOwnChannel,
} from "../../../control/index.ts";
import { learningLimits } from "../../process/limits.ts";
import { type UnreachableServer, unreachedShare } from "../../process/status/shares.ts";
import { agentPart } from "../agent-part.ts";
import type { KnownServers } from "../connection/known-servers.ts";
import { connectionPart } from "../connection/part.ts";
import { serversPath } from "../connection/servers-file.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { underlayPart } from "../node/part.ts";
import { leaveCrowdedServer } from "./rebalancing.ts";
import { ServerVerifier } from "./server-verifier.ts";

export const knownServersPart = agentPart({
  name: "known servers",
  needs: { underlay: underlayPart, connection: connectionPart, dataplane: dataplanePart },
  open({ clock, log, teardown }, { underlay, connection, dataplane }) {
    const { client, trust, servers: known, serversFile } = connection;
    // A node that needs a new certificate asks a server that it knows, so an unverified address cannot hold that up.
    const issuerFor = (address: string) =>
      known.startingAt(client.state.address).find((each) => !isSocket(each)) ?? address;
    const reach = (address: string, name?: string) =>
      withOwnChannel(
        address,
        trust && { credentials: async () => onlyServer(await trust.credentials(issuerFor(address)), name) },
        async () => undefined,
      );
    const find = (key: string) => {
      const server = known.placeOf(key);
      const routes = routesTo(server, { own: underlay.addresses, configured: known.configured });
      return firstRoute(server, routes, (address) => reach(address, server.name));
    };
    const nodeCount = () => dataplane.view.nodes.size;
    const verifier = new ServerVerifier({ known, find, nodeCount, clock, random: Math.random });
    const unreached = () =>
      verifier.unreached.map((miss): UnreachableServer => {
        const own = underlay.addresses;
        if (addressesOfServer(known.placeOf(miss.address)).some((each) => sharesFamily(each, own)))
          return miss;
        const onlyFamily = familyOf(own[0]);
        return { ...miss, reason: `it has no IPv${onlyFamily} address`, onlyFamily };
      });
    const saving = new Runner({
      action: "save the list of servers",
      clock,
      retryMs: learningLimits.verifyRetryMs,
      retryMaxMs: learningLimits.verifyMaxMs,
      pass: () => serversFile.save(known.saved()),
      onFailure: (error, failures) =>
        failures === 1 && log.warn({ error }, "save the list of servers; retrying"),
    });
    const rebalancing = new Runner({
      action: "leave a crowded server",
      clock,
      pass: () => leaveCrowdedServer({ client, known, reach }).then(scheduleTurn),
    });
    const scheduleTurn = () => {
      if (known.lessCrowded(client.state.address) !== undefined) rebalancing.requestIn(turnDelayMs());
    };
    // Each agent keeps its phase, so a further directory gives it no further chance of an early turn.
    const phaseMs = Math.random() * learningLimits.rebalanceMs;
    const turnDelayMs = () =>
      learningLimits.rebalanceMs - ((clock.monotonicMs() + phaseMs) % learningLimits.rebalanceMs);
    return {
      serve() {
        const update = () => {
          verifier.update();
          scheduleTurn();
        };
        const stops = [
          known.onChange(update),
          known.onChange(() => saving.request()),
          client.onState(({ connected }) => connected || verifier.hurry()),
        ];
        teardown.add("known servers", async () => {
          for (const stop of stops) stop();
          verifier.close();
          await Promise.all([saving.close(), rebalancing.close()]);
        });
        update();
        // The file stays until a server has answered, so a mistake in `--server` does not cost the list.
        if (client.state.connected) saving.request();
        else verifier.hurry();
      },
      status: () => serversRow(known, unreached()),
      report() {
        // An operator who has configured as many addresses as there are servers does not depend on learned ones.
        const isNeeded = known.configured.length < known.fabricSize;
        return isNeeded && verifier.unreached.length > 0 ? { [unreachedShare]: unreached() } : {};
      },
    };
  },
  purge: ({ dataDir }) => ({ files: [serversPath(dataDir)] }),
});

/**
 * The row `known servers` of `heddle status`.
 * Returns no row for an agent that knows one address. The row is always `ok`, because an address that this node cannot reach
 * may be intended. The status of the fabric reports the servers that are lost.
 */
function serversRow(
  known: Pick<KnownServers, "configured" | "all" | "unverified">,
  unreached: readonly UnreachableServer[],
): ComponentStatus[] {
  const { configured } = known;
  const learned = known.all().slice(configured.length).sort();
  const unverified = known.unverified().toSorted();
  if (configured.length + learned.length + unverified.length < 2) return [];
  const groups = [
    `configured: ${configured.join(", ")}`,
    ...(learned.length > 0 ? [`learned: ${learned.join(", ")}`] : []),
    ...(unverified.length > 0 ? [`not reached yet: ${unverified.join(", ")}`] : []),
  ];
  const reasons = Object.fromEntries(unreached.map(({ address, reason }) => [address, reason]));
  const details = { configured, learned, unverified, ...(unreached.length > 0 && { reasons }) };
  return [{ name: "known servers", state: "ok", summary: groups.join("; "), details }];
}
