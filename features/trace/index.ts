/** The part for `heddle trace` on this node: its own traces, and the questions of other nodes. */
import type { ControlState } from "../../control/index.ts";
import {
  agentPart,
  connectionPart,
  containerNamesPart,
  dataplanePart,
  dnsPart,
  rangesPart,
} from "../../daemon/agent/index.ts";
import { systemHost } from "../../host/index.ts";
import type { NodeDesired } from "../../overlay/index.ts";
import { serviceAddressesPart } from "../addresses/agent/service/part.ts";
import { bgpPart } from "../bgp/agent/part.ts";
import { conntrackRoomPart } from "../conntrack/room/part.ts";
import { enginePart } from "../docker/engine-part.ts";
import { kubernetesPart } from "../kubernetes/agent/part.ts";
import { peersPart } from "../peers/agent/part.ts";
import { policyPart } from "../policy/agent/part.ts";
import { routesPart } from "../routes/agent/part.ts";
import type { NodeSources } from "./node-sources.ts";
import type { Tracer } from "./tracer.ts";

export const tracePart = agentPart({
  name: "trace",
  needs: {
    engine: enginePart,
    cluster: kubernetesPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    names: containerNamesPart,
    ranges: rangesPart,
    policies: policyPart,
    bgp: bgpPart,
    services: serviceAddressesPart,
    dns: dnsPart,
    peers: peersPart,
    room: conntrackRoomPart,
    routes: routesPart,
  },
  open(
    { options, kernel, clock, log },
    {
      engine,
      cluster,
      connection,
      dataplane,
      names,
      ranges,
      policies,
      bgp,
      services,
      dns,
      peers,
      room,
      routes,
    },
  ) {
    let applied: NodeDesired | undefined;
    const sources: NodeSources = {
      applied: () => applied,
      node: connection.client.node.name,
      clock,
      log,
      kernel,
      engine,
      names,
      bgp,
      services,
      peers,
      conntrackRefusal: room,
      routeOf: (source, destination) => routes()?.routeOf(source, destination),
      endpoints: dataplane.endpoints,
      reconciler: dataplane.reconciler,
      vxlanPort: options.vxlanPort,
      host: systemHost(),
      view: () => dataplane.view,
      paths: () => dataplane.paths,
      keptRanges: () => ranges.kept,
      explain: (question) => dns.explain(question),
      policyFacts: () => policies.facts(),
      whyOutdated: () => whyOutdated(connection.client.state),
      ask: connection.ask,
      cluster,
    };
    let opened: Promise<Pick<Tracer, "trace" | "answer">> | undefined;
    const tracer = () =>
      (opened ??= import("./open-tracer.ts").then(({ openTracer }) => openTracer(sources)));
    const trace: Tracer["trace"] = async (request, caller) => (await tracer()).trace(request, caller);
    const answer = async (json: string) => (await tracer()).answer(json);
    return {
      localApi: { trace },
      applied(state) {
        applied = state;
      },
      answers: { send: answer, receive: answer, "send-again": answer, "source-drops": answer },
    };
  },
});

function whyOutdated({ connected, storeSilentMs }: ControlState): string | undefined {
  if (!connected) return "this node has no connection to a server";
  return storeSilentMs === undefined ? undefined : "the server of this node has lost its store";
}
