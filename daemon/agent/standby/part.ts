/** The part that reports the servers which this node could not fail over to. A node with one server sets no timer. */
import { connect } from "node:net";
import { Runner } from "../../../base/clock/index.ts";
import { isSocket, splitHostPort } from "../../../control/index.ts";
import { reportLimits } from "../../process/limits.ts";
import { standbyShare } from "../../process/status/shares.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { type StandbyOptions, StandbyProbes } from "./standby-probes.ts";

export const standbyPart = agentPart({
  name: "standby servers",
  needs: { connection: connectionPart, dataplane: dataplanePart },
  open({ clock, teardown }, { connection, dataplane }) {
    const { servers } = connection;
    const standby = new StandbyProbes({
      // The servers know each other by their advertised addresses, which may be names.
      probe: async (server) => {
        const failure = await probe(server);
        return failure && servers.isListed(server) ? { ...failure, address: server } : failure;
      },
      nodeCount: () => dataplane.view.nodes.size,
      random: Math.random,
    });
    const turn = async () => {
      const { connected, address } = connection.client.state;
      // Without a session, the node's own link is the likelier cause.
      const others = connected ? servers.others(address).filter((server) => !isSocket(server)) : [];
      const hadFailures = standby.failing.length > 0;
      await standby.turn(others, clock.wallMs());
      servers.setFailing(standby.failing);
      if (standby.failing.length > 0) runner.requestIn(reportLimits.standbyRetryMs);
      if (hadFailures || standby.failing.length > 0) connection.reportChanged();
    };
    const intervalMs = reportLimits.standbyTurnMs;
    const runner = new Runner({ action: "probe the standby servers", clock, intervalMs, pass: turn });
    return {
      serve() {
        const begin = () => {
          if (servers.all().length > 1) runner.start(reportLimits.standbyRetryMs);
        };
        begin();
        const stop = servers.onChange(begin);
        teardown.add("standby servers", () => {
          stop();
          runner.stop();
        });
      },
      report: () => (standby.unreachable.length > 0 ? { [standbyShare]: standby.unreachable } : {}),
    };
  },
});

/** Opens a TCP connection and closes it. Reports the resolved address, by which servers know each other. */
function probe(server: string): ReturnType<StandbyOptions["probe"]> {
  return new Promise((resolve) => {
    const { host, port } = splitHostPort(server);
    const socket = connect({ host, port, timeout: reportLimits.standbyTimeoutMs }).unref();
    let address = server;
    const end = (reason?: string) => {
      socket.destroy();
      resolve(reason === undefined ? undefined : { address, reason });
    };
    socket.once("connectionAttempt", (ip, _port, family) => {
      address = family === 6 ? `[${ip}]:${port}` : `${ip}:${port}`;
    });
    socket.on("connect", () => end());
    socket.on("timeout", () => end("no response"));
    socket.on("error", (error: NodeJS.ErrnoException) => end(error.code ?? error.message));
  });
}
