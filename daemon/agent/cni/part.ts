/** The part that serves the sockets of the CNI plugin and of podman's netavark plugin. */
import { join } from "node:path";
import { problemRows } from "../../../api/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import { CniServer, loadCniPlugin, loadNetavark } from "../../../plugins/index.ts";
import { cniSocket, netavarkSocket } from "../../process/options.ts";
import { version } from "../../process/version.ts";
import { agentPart } from "../agent-part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { journalPart } from "../node/part.ts";

/** Maximum number of flaws of CNI lists that are kept for the dry run of an upgrade. */
const toleratedMax = 20;

export const cniPart = agentPart({
  name: "cni",
  needs: { dataplane: dataplanePart, journal: journalPart },
  open({ options: { runDir }, clock, teardown }, { dataplane, journal: store }) {
    const { endpoints, ipam: addresses, networks } = dataplane;
    const onDelegated = () => dataplane.applyDelegatedPools();
    const tolerated = new Set<string>();
    const tolerates = (flaw: string) => {
      if (dataplane.view.isRaised) return false;
      if (tolerated.size < toleratedMax) tolerated.add(flaw);
      return true;
    };
    const plugins = {
      [cniSocket]: {
        async answer(request: Uint8Array) {
          const { CniPlugin } = await loadCniPlugin();
          return new CniPlugin({
            endpoints,
            addresses,
            networks,
            store,
            tolerates,
            clock,
            onDelegated,
          }).answer(request);
        },
      },
      [netavarkSocket]: {
        async answer(request: Uint8Array) {
          const { NetavarkPlugin } = await loadNetavark();
          const ignoresOwnDns = !dataplane.view.isRaised;
          return new NetavarkPlugin({ endpoints, networks, version, ignoresOwnDns }).answer(request);
        },
      },
    };
    return {
      value: { tolerated },
      async serve() {
        for (const [name, plugin] of Object.entries(plugins)) {
          const answer = (request: Uint8Array) => plugin.answer(request);
          const server = await CniServer.listen({ socketPath: join(runDir, name), clock, answer });
          teardown.add(name, () => server.close());
        }
      },
      async status(reason) {
        // The row `journal` reports failed writes, including this trial.
        if (reason === "report") return [];
        try {
          await endpoints.assertWritable();
          return [{ name: "cni", state: "ok", summary: join(runDir, cniSocket) }];
        } catch (error) {
          const summary = `no container can be added: ${messageOf(error)}`;
          const fix = "make room on the disk of the agent's data directory";
          return problemRows("cni", [{ code: "cni-unavailable", summary, fix }]);
        }
      },
    };
  },
  purge: ({ runDir }) => ({ files: [join(runDir, cniSocket), join(runDir, netavarkSocket)] }),
});
