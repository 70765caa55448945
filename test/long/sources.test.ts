/** Walks the source table over every backend and both families, and each row once more without an agent. */
import { afterAll, beforeAll, describe, test } from "vitest";
import { SourceLab } from "../lab/source-lab.ts";
import { sourceWalk } from "../lab/source-walk.ts";

const title = "row $row holds for backend $backend and IPv$family";
let lab: SourceLab;

beforeAll(async () => {
  lab = await SourceLab.open();
});
afterAll(() => lab?.dispose());

test.each(sourceWalk())(title, ({ run }) => run(lab));

describe("after the agent was killed", () => {
  beforeAll(() => lab.cluster.fabric.agent(lab.h2).killHard());

  // The other nodes leave a direct path of `auto` when their probes get no answer.
  const steps = sourceWalk().filter(({ row, backend }) => row !== "direct" || backend !== "auto");
  const onePerRow = steps.filter(({ row }, index) => steps[index - 1]?.row !== row);
  test.each(onePerRow)(title, ({ run }) => run(lab));
});
