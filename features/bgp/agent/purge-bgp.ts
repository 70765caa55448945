/** Ends the BIRD of this node and deletes the routes that it learned. Another BIRD on the host is not affected. */

import { systemClock } from "../../../base/clock/index.ts";
import { BirdProcess, deleteLearned, learnedRoutes } from "../../../bgp/index.ts";
import { applyAll, describeOperation, openKernel } from "../../../kernel/index.ts";

/** Returns the steps, one line per step; without `isDryRun` it also takes them. @throws KERNEL_REFUSED */
export async function purgeBgp(runDir: string, isDryRun: boolean): Promise<readonly string[]> {
  const bird = new BirdProcess(runDir, systemClock);
  if (!bird.wasStarted) return [];
  const files = bird.files.map((path) => `rm ${path}`);
  if (!isDryRun) await bird.stop();
  const kernel = openKernel();
  try {
    const operations = deleteLearned(await learnedRoutes(kernel));
    if (!isDryRun) {
      await applyAll(kernel, operations);
      bird.deleteFiles();
    }
    const words = operations.map((operation) => describeOperation(operation, () => undefined));
    return ["stop BIRD", ...words, ...files];
  } finally {
    kernel.close();
  }
}
