/** The part that makes Heddle a network driver of podman 4 and 5. Most hosts have no podman, so its code loads at the first call. */
import { join } from "node:path";
import { agentPart, dataplanePart } from "../../../daemon/agent/index.ts";
import { netavarkSocket, version } from "../../../daemon/process/index.ts";
import { CniServer } from "../../../plugins/index.ts";

export const netavarkPart = agentPart({
  name: "netavark",
  needs: { dataplane: dataplanePart },
  open({ options: { runDir }, clock, teardown }, { dataplane }) {
    const answer = async (request: Uint8Array) => {
      const { NetavarkPlugin } = await import("./plugin.ts");
      const { endpoints, networks, view } = dataplane;
      return new NetavarkPlugin({ endpoints, networks, version, ignoresOwnDns: !view.isRaised }).answer(
        request,
      );
    };
    return {
      podmanSettings: async (request) => (await import("./container-settings.ts")).settingsForCni(request),
      async serve() {
        const server = await CniServer.listen({ socketPath: join(runDir, netavarkSocket), clock, answer });
        teardown.add(netavarkSocket, () => server.close());
      },
    };
  },
  purge: ({ runDir }) => ({ files: [join(runDir, netavarkSocket)] }),
});
