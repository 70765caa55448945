/** The parts for the rights of ACL tokens, and for the server of the same process, which then decides them. */

import { detach } from "../../../base/defects/index.ts";
import { forwardDuringRecovery, forwardTo } from "../../process/http/forwarding.ts";
import { LiveSetting } from "../../process/live-setting.ts";
import type { LocalServer } from "../../server/local-server.ts";
import { agentPart } from "../agent-part.ts";
import { journalPart, nodePart } from "../node/part.ts";
import { rightsBeside, rightsOfServer } from "./access.ts";
import { AgentTokens } from "./agent-tokens.ts";
import { NodeRights } from "./node-rights.ts";
import { connectionPart } from "./part.ts";

export const rightsPart = agentPart({
  name: "rights",
  needs: { node: nodePart, journal: journalPart, connection: connectionPart },
  async open({ options, startServer, clock, log, teardown }, { node, journal, connection }) {
    const { client, failover, trust } = connection;
    const { aclToken = new LiveSetting(""), aclDnsToken = new LiveSetting("") } = options;
    const tokens = new AgentTokens(node.name, aclToken, aclDnsToken);
    const known = await NodeRights.open({
      ask: forwardTo(client),
      askAcrossFailover: failover.around(forwardTo(client)),
      askWithoutSession: forwardDuringRecovery(client, trust),
      onConnected: (listener) => client.onState(({ connected }) => connected && listener()),
      allowanceMs: () => client.allowanceMs,
      clock,
      journal,
      ownToken: tokens.forDns,
      log: (error) => log.warn({ error }, "watch the permissions of the agent's token"),
    });
    teardown.add("rights", () => known.close());
    const value = {
      aclToken,
      tokens,
      own: known,
      ofRequest: tokens.around((secret) => known.of(secret)),
      useServer({ api, registry }: LocalServer) {
        value.ofRequest = rightsOfServer(api.acl, tokens);
        teardown.add("rights of the server", known.mirror(rightsBeside(api.acl, registry, tokens.forDns)));
      },
    };
    return {
      value,
      start: () => detach("follow the node's rights", startServer ? undefined : known.follow()),
    };
  },
});

/** Its value is the server of `heddle up`. After a restart the server starts only here, so that DNS does not wait for it. */
export const ownServerPart = agentPart({
  name: "own server",
  needs: { node: nodePart, rights: rightsPart },
  async open({ startServer }, { node: { name, id }, rights }) {
    const server = await startServer?.();
    if (server) rights.useServer(server);
    await server?.announce({ name, id });
    return { value: server };
  },
});
