/** One cause is one problem with one fix, whoever observes its consequences. */
import { expect, test } from "vitest";
import type { ProblemCode } from "../../base/problems/index.ts";
import { nodeStatusShape } from "../../daemon/process/status/shares.ts";
import { failingPaths } from "../../test/fixtures/observed-fabric.ts";
import { Causes } from "./causes.ts";
import { examineNodes } from "./nodes.ts";
import { examinePaths } from "./paths.ts";
import { examineServers } from "./servers.ts";

interface Trouble {
  readonly isMissing?: boolean;
  readonly isDown?: boolean;
  /** The problems that s1 reports about s3, and that s3 reports itself. */
  readonly seen?: readonly ProblemCode[];
  readonly own?: readonly ProblemCode[];
  readonly losesPackets?: boolean;
  readonly isStoreLost?: boolean;
  readonly member?: "silent" | "answering";
}

function problemsOf({
  isMissing,
  isDown,
  seen = [],
  own = [],
  losesPackets,
  isStoreLost,
  member = "silent",
}: Trouble) {
  const rows = (codes: readonly ProblemCode[]) =>
    codes.map((code) => ({ name: "etcd", code, subject: "s3", summary: code, fix: "any" }));
  const machines = [1, 2, 3].map((n) => ({
    name: `s${n}`,
    address: `192.0.2.${n}`,
    version: "",
    isThird: n === 3,
  }));
  const servers = machines.map(({ isThird, ...machine }, at) => ({
    ...machine,
    id: machine.name,
    address: `${machine.address}:8502`,
    isSelf: at === 0,
    state: isThird && isMissing ? ("missing" as const) : ("present" as const),
    rows: rows(isThird ? own : at === 0 ? seen : []),
  }));
  const nodes = machines.map(({ isThird, ...machine }) => ({
    ...machine,
    underlay: [machine.address],
    isLive: !(isThird && isDown),
    isInMaintenance: false,
    isOverdue: false,
    status: nodeStatusShape.parse({ rows: [], ...(losesPackets && !isThird && failingPaths(["s3"])) }),
  }));
  const members = [{ address: "192.0.2.3:8504", state: member }];
  const store = { engine: "etcd", isReplicated: true, state: isStoreLost ? "lost" : "ok", members } as const;
  const causes = new Causes(servers, nodes, store);
  return [
    examineServers({ servers, store, storeContactAtMs: 0 }, causes),
    examineNodes(nodes, true, causes),
    examinePaths(nodes, causes),
  ].flatMap(({ problems }) => problems);
}

const seen = ["etcd-member-down"] as const;

test.each<[string, Trouble, ProblemCode[]]>([
  ["a dead machine", { isMissing: true, isDown: true, seen, losesPackets: true }, ["machine-down"]],
  ["a dead machine whose server still counts as present", { isDown: true, seen }, ["machine-down"]],
  ["a stopped server beside a running agent", { isMissing: true, seen }, ["server-missing"]],
  ["a stopped agent beside a running server", { isDown: true }, ["node-down"]],
  ["a closed port of etcd", { seen }, ["etcd-member-down"]],
  ["a closed port of VXLAN", { losesPackets: true }, ["path-silent"]],
  ["a full disk", { own: ["writes-refused", "cni-unavailable", "host-disk"] }, ["host-disk"]],
  ["a machine that is lost with the store", { isStoreLost: true, losesPackets: true }, ["store-lost"]],
])("%s is one problem", (_, trouble, codes) => {
  expect(problemsOf(trouble).map(({ code }) => code)).toEqual(codes);
});

test.each<[string, Trouble, string]>([
  ["answers", { member: "answering" }, "Heddle has stopped or hangs on machine s3"],
  ["is silent", { member: "silent" }, "is down or cut off"],
  ["has answered, but is reported as down", { member: "answering", seen }, "is down or cut off"],
])("a lost server whose etcd %s is described as such", (_, trouble, words) => {
  expect(problemsOf({ isMissing: true, isDown: true, ...trouble })).toMatchObject([
    { code: "machine-down", summary: expect.stringContaining(words) },
  ]);
});

test.each([
  [1, ["servers-too-few"]],
  [2, []],
  [3, []],
])("three present servers with %i members of etcd have the problems %j", (memberCount, codes) => {
  const servers = ["s1", "s2", "s3"].map((name) => ({
    id: name,
    name,
    address: `${name}:8502`,
    version: "0.7.0",
    state: "present" as const,
    isSelf: name === "s1",
    rows: [],
  }));
  const members = servers
    .slice(0, memberCount)
    .map(({ address }) => ({ address, state: "answering" as const }));
  const store = { engine: "etcd", isReplicated: true, state: "ok", members } as const;
  const { problems } = examineServers(
    { servers, store, storeContactAtMs: 0 },
    new Causes(servers, [], store),
  );
  expect(problems.map(({ code }) => code)).toEqual(codes);
});
