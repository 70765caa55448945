/**
 * The part that reports a host port with two owners. The packet filter publishes Heddle's ports, so nothing keeps Docker's
 * bridge driver or a program from taking one later. See docs/internals/decisions/runtimes.md#published-ports.
 */
import { agentPart, dataplanePart } from "../../daemon/agent/index.ts";
import { registrarPart } from "../docker/part.ts";
import type { HostListeners } from "./host-listeners.ts";

export const hostPortsPart = agentPart({
  name: "host-ports",
  needs: { dataplane: dataplanePart, docker: registrarPart },
  open({ parts }, { dataplane: { endpoints }, docker }) {
    let listeners: HostListeners | undefined;
    return {
      async status() {
        const ofDocker = parts.hooks.flatMap((part) => part.published?.() ?? []);
        const ofOthers = endpoints.published();
        if (ofDocker.length + ofOthers.length === 0) return [];
        const { portConflictRows } = await import("./port-conflicts.ts");
        listeners ??= new (await import("./host-listeners.ts")).HostListeners();
        return portConflictRows({
          ofDocker,
          ofOthers,
          endpoints: endpoints.list(),
          containers: docker.running(),
          listeners: await listeners.at([...ofDocker, ...ofOthers]),
        });
      },
    };
  },
});
