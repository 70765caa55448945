/** Heddle's main job on two hosts with one server, without the fast path, as `npm start` runs it. `npm test` names it in its summary. */
import { afterAll, beforeAll } from "vitest";
import { TestCluster } from "../lab/test-cluster.ts";
import { testMainJob } from "./main-job.ts";

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent: () => ["--no-fast-path"] });
});
afterAll(() => cluster?.dispose());

testMainJob(() => cluster, "h1", "h2");
