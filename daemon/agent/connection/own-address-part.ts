/**
 * The part that checks the node's `--public-address` against the source that the servers see, and follows a change.
 *
 * Always holds: the node leaves the declared address only if that was once its source. Otherwise it is a forwarded port,
 * about which the source says nothing.
 *
 * Cost: one call per connection to a server, and one per server if that call does not show the current address.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { Runner } from "../../../base/clock/index.ts";
import { askForSource, isSocket } from "../../../control/index.ts";
import { observedAddress } from "../../process/address/observed-address.ts";
import { ownAddressRows } from "../../process/address/own-address-row.ts";
import { agentPart } from "../agent-part.ts";
import { underlayPart } from "../node/part.ts";
import { connectionPart } from "./part.ts";

export const ownAddressPart = agentPart({
  name: "own address",
  needs: { underlay: underlayPart, connection: connectionPart },
  open({ options, clock, teardown }, { underlay, connection: { client, trust, servers } }) {
    const declared = options.wireguard.publicAddress?.ip;
    if (declared === undefined) return {};
    let observed: Ip | undefined;
    const status = () => ownAddressRows(declared, underlay.publicIp(declared), observed);
    // In `heddle up`, the server follows the address for both, also while its agent uses the other servers.
    if (!trust || options.underlay) return { status };

    let isConnected = false;
    /** The servers that were asked during this connection. */
    const asked = new Set<string>();
    const sources: Ip[] = [];
    const ask = async (server: string) => {
      asked.add(server);
      const asking = trust.credentials(server).then((tls) => askForSource(server, tls));
      const source = await asking.catch(() => undefined);
      if (source) sources.push(source);
    };
    const pass = async () => {
      if (!isConnected) return;
      const current = underlay.publicIp(declared);
      const judge = () => observedAddress(current, sources, (ip) => underlay.has(ip));
      const all = servers.startingAt(client.state.address).filter((each) => !isSocket(each));
      for (const some of [all.slice(0, 1), all.slice(1)])
        if (judge() !== current) await Promise.all(some.filter((each) => !asked.has(each)).map(ask));
      if (runner.isClosed) return;
      observed = judge();
      if (observed === declared || (observed && underlay.wasSeenAt(declared)))
        underlay.setPublicIp(declared, observed);
    };
    const runner = new Runner({ action: "check the public address", clock, pass });
    const follow = () => {
      if (client.state.connected === isConnected) return;
      isConnected = client.state.connected;
      asked.clear();
      sources.length = 0;
      runner.request();
    };
    return {
      status,
      serve() {
        const stops = [client.onState(follow), servers.onChange(() => runner.request())];
        teardown.add("check of the public address", () => {
          for (const stop of stops) stop();
          // A call may wait for a server that is down.
          runner.stop();
        });
        follow();
      },
    };
  },
});
