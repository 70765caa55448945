/** The parts for the sessions of agents: the control protocol, and the recovery of the address plan, which ends them. */

import { join } from "node:path";
import { lazyApi, problemRows } from "../../../api/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { count } from "../../../base/text/index.ts";
import {
  ControlServer,
  controlServerLimits,
  loadOtherServers,
  type OtherServers,
} from "../../../control/index.ts";
import { ServerPulse } from "../../../registry/index.ts";
import { printHostPort } from "../../process/host-port.ts";
import { serveForwarded, sharingCalls } from "../../process/http/forwarding.ts";
import { controlSocket } from "../../process/options.ts";
import { requestFailureLog } from "../../process/request-failure-log.ts";
import { supportedListener } from "../../process/supported-listener.ts";
import { version } from "../../process/version.ts";
import { removeLeavingNode } from "../addresses/node-departure.ts";
import { logControl } from "../control-log.ts";
import { ForeignNodes } from "../foreign-nodes.ts";
import { watchRecovery } from "../recovery.ts";
import { routesToOthers } from "../reports/server-directory.ts";
import { addressPart } from "../server-address.ts";
import { selfOf, serverIdentity } from "../server-identity.ts";
import { serverPart } from "../server-part.ts";
import { ShutOutNodes } from "../shut-out-nodes.ts";
import { guardedPools } from "../tenant-pools.ts";
import { apiPart, federationPart, issuerPart } from "./backends.ts";
import { levelPart } from "./level.ts";
import { majorityPart } from "./majority.ts";
import { questionsPart } from "./questions.ts";
import { nodeReportsPart, poolsPart, storePart } from "./state.ts";
import { serverWatchPart } from "./watch.ts";

const lastResponseMs = 5000;

export const controlPart = serverPart({
  name: "control",
  needs: {
    address: addressPart,
    storage: storePart,
    plan: poolsPart,
    authority: issuerPart,
    federation: federationPart,
    api: apiPart,
    reports: nodeReportsPart,
    watch: serverWatchPart,
    questions: questionsPart,
    level: levelPart,
    reads: majorityPart,
  },
  open(
    { options, clock, log, teardown, parts },
    { address, storage, plan, authority, federation, api, reports, watch, questions, level, reads },
  ) {
    const { store, shared } = storage;
    const { insecure, grpc } = options;
    const { registry, writer } = api;
    const self = selfOf(options, serverIdentity(options, address.ip));
    const onError = requestFailureLog(log, clock, "forwarded request failed");
    const forwarded = lazyApi({
      self,
      clock,
      server: api,
      onError,
      consulNamespace: options.consulNamespace,
    });
    const foreign: ForeignNodes = new ForeignNodes(clock, {
      id: store.id,
      isShared: () => storage.shared,
      onOutgrown: (refusal) => control.endSessions(refusal),
    });
    const shutOut = new ShutOutNodes(clock, (node) => registry.isLive(node));
    const [clusters] = parts.earlier("clusters");
    const pulse = new ServerPulse({
      id: reads.process,
      store,
      registry,
      clock,
      onFailure: (action, error) => log.warn({ error }, `${action}; retrying`),
    });
    teardown.add("pulse", () => pulse.close());
    storage.onShared(() => pulse.start());
    let others: Promise<OtherServers> | undefined;
    const askElsewhere = async (node: string, json: string) => {
      others ??= loadOtherServers().then(
        (Loaded) => new Loaded(self.node, insecure ? undefined : authority.issuer, clock),
      );
      const servers = routesToOthers(watch.roster.running(), address.ip);
      const answer = servers && (await (await others).ask(servers, node, json));
      return answer ?? questions.askOne(node, json);
    };
    const control = new ControlServer({
      name: self.node,
      version,
      limits: options.limits?.controlServer ?? {},
      registry,
      writer,
      pools: foreign.watching(guardedPools(plan.pools)),
      async leave(node, epoch) {
        await removeLeavingNode({ store, registry, fabric: api.fabric, pools: plan.pools }, node, epoch);
        // The end of the certificate closes the connection on which the node waits for this response.
        const action = "void the certificate of a node that has left";
        const end = () =>
          authority.issuer.endForgotten(node).catch((error: unknown) => log.warn({ error, node }, action));
        clock.setTimer(lastResponseMs, () => detach(action, end()));
      },
      store,
      pulse,
      majority: reads.majority,
      askElsewhere,
      http: serveForwarded(sharingCalls(forwarded, controlServerLimits, clock)),
      clock,
      federation,
      ...(clusters && { clusters }),
      refusalOfRelease: (agent) => level.refusalOf(agent),
      admitServer: (joining) => parts.hooks.find(({ admitServer }) => admitServer)?.admitServer?.(joining),
      answerMember: (json, source) =>
        parts.hooks.find(({ answerMember }) => answerMember)?.answerMember?.(json, source),
      onEphemeralRefused: (node) => shutOut.noteRefusal(node),
      isOnlyServer: !shared,
      dnsDomains: options.dnsDomains,
      ...(insecure ? { insecure } : { trust: authority.issuer }),
      onReport: (report) => reports.receive(report),
      // The agent of this machine comes and goes with the server.
      log: (event) =>
        event.kind === "joined" && event.node === self.node
          ? log.debug(event, "control: joined")
          : logControl(log, event),
    });
    teardown.add("control", () => control.close());
    const localAddress = `unix:${join(options.runDir, controlSocket)}`;
    return {
      value: { control, name: self.node, localAddress, foreign, pulse },
      async start() {
        if (storage.shared) await pulse.start();
        await control.listen(localAddress);
        if (grpc) await control.listen(printHostPort(await supportedListener(grpc)));
      },
      askNode: (node, json) => control.askNode(node, json),
      sessions: control,
      askForEmptyBlocks: (request) => control.askForEmptyBlocks(request),
      reportToAgents: (json) => control.report(json),
      status: () => {
        const { sessions, views, gate } = control.status();
        const listens = {
          address: grpc?.ip ?? null,
          port: grpc?.port ?? null,
          advertised: address.advertised,
          ...(address.publicIp && { publicAddress: address.publicIp }),
        };
        const servers = watch.roster.advertised().map(({ isCrowded: _, ...server }) => server);
        const details = { sessions, views, ...gate, ...listens, servers };
        return [
          { name: "control", state: "ok", summary: `${count(sessions, "agent")} connected`, details },
          ...problemRows("ephemeral nodes", shutOut.problems()),
        ];
      },
    };
  },
});

export const recoveryPart = serverPart({
  name: "recovery",
  needs: { storage: storePart, sessions: controlPart },
  async open({ clock, teardown }, { storage, sessions }) {
    const watch = await watchRecovery(storage.store, clock, sessions.control);
    teardown.add("recovery", () => watch.close());
    const { foreign } = sessions;
    return {
      status: () =>
        [(foreign.isOutdated ? undefined : watch.component()) ?? foreign.component() ?? []].flat(),
    };
  },
});
