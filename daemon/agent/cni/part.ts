/** The part that serves the socket of the CNI plugin. */
import { join } from "node:path";
import { problemRows } from "../../../api/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import { CniServer, loadCniPlugin } from "../../../plugins/index.ts";
import { cniSocket } from "../../process/options.ts";
import { agentPart } from "../agent-part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { journalPart } from "../node/part.ts";

/** Maximum number of flaws of CNI lists that are kept for the dry run of an upgrade. */
const toleratedMax = 20;

export const cniPart = agentPart({
  name: "cni",
  needs: { dataplane: dataplanePart, journal: journalPart },
  open({ options: { runDir }, clock, teardown, parts }, { dataplane, journal: store }) {
    const { endpoints, ipam: addresses, networks } = dataplane;
    const onDelegated = () => dataplane.applyDelegatedPools();
    const tolerated = new Set<string>();
    const tolerates = (flaw: string) => {
      if (dataplane.view.isRaised) return false;
      if (tolerated.size < toleratedMax) tolerated.add(flaw);
      return true;
    };
    const answer = async (request: Uint8Array) => {
      const { CniPlugin } = await loadCniPlugin();
      const podmanSettings = parts.hooks.find((hooks) => hooks.podmanSettings)?.podmanSettings;
      const options = {
        endpoints,
        addresses,
        networks,
        store,
        tolerates,
        clock,
        onDelegated,
        podmanSettings,
      };
      return new CniPlugin(options).answer(request);
    };
    return {
      value: { tolerated },
      async serve() {
        const server = await CniServer.listen({ socketPath: join(runDir, cniSocket), clock, answer });
        teardown.add(cniSocket, () => server.close());
      },
      async status(reason) {
        // The row `journal` reports failed writes, including this trial.
        if (reason === "report") return [];
        try {
          await endpoints.assertWritable();
          return [{ name: "cni", state: "ok", summary: join(runDir, cniSocket) }];
        } catch (error) {
          return problemRows("cni", [{ code: "cni-unavailable", facts: { error: messageOf(error) } }]);
        }
      },
    };
  },
  purge: ({ runDir }) => ({ files: [join(runDir, cniSocket)] }),
});
