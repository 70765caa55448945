/** The part behind `--fast-path`. Without that option it only removes what an earlier agent has left. */
import { agentPart, underlayPart } from "../../daemon/agent/index.ts";
import { declared } from "./declared.ts";
import type { NodeFastPath } from "./node-fast-path.ts";
import { turnOffFastPath, wasFastPathOn } from "./turn-off.ts";

export const fastPathPart = agentPart({
  name: "fast path",
  declared,
  needs: { underlay: underlayPart },
  open(context, { underlay }) {
    const { options, kernel } = context;
    let fastPath: NodeFastPath | undefined;
    return {
      async start() {
        if (!options.fastPath && !(await wasFastPathOn(kernel, options.dataDir))) return;
        const { startNodeFastPath } = await import("./node-fast-path.ts");
        fastPath = await startNodeFastPath(context, () => underlay.addresses);
      },
      hostUses() {
        if (options.fastPath === undefined) return { fastPath: "unset" };
        return fastPath?.hostUses?.() ?? {};
      },
      status: () => fastPath?.status() ?? [],
      metrics: () => fastPath?.metrics() ?? [],
    };
  },
  purge: ({ kernel, dataDir }) => ({ undo: (isDryRun) => turnOffFastPath(kernel, dataDir, isDryRun) }),
});
