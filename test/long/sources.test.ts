/** Walks the source table over every backend and both families, with a running agent and without one. */
import { afterAll, beforeAll, describe, test } from "vitest";
import { SourceLab } from "../lab/source-lab.ts";
import { sourceWalk } from "../lab/source-walk.ts";

const title = "row $row holds for backend $backend and IPv$family";
let lab: SourceLab;

beforeAll(async () => {
  lab = await SourceLab.open();
});
afterAll(() => lab?.dispose());

test.each(sourceWalk("full"))(title, ({ run }) => run(lab));

describe("after the agent was killed", () => {
  beforeAll(() => lab.cluster.fabric.agent(lab.h2).killHard());

  // The other nodes leave a direct path of `auto` when their probes get no answer.
  test.each(sourceWalk("full").filter(({ row, backend }) => row !== "direct" || backend !== "auto"))(
    title,
    ({ run }) => run(lab),
  );
});
