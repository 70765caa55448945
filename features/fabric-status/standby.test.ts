import { expect, test } from "vitest";
import { examineStandby } from "./standby.ts";

const server = {
  id: "1",
  name: "s2",
  address: "192.0.2.2:8502",
  version: "0.4.0",
  state: "present",
} as const;
const miss = (node: string, sinceMs: number) => ({
  node,
  address: server.address,
  reason: "no response",
  sinceMs,
});

test("examineStandby() names a running server that nodes cannot reach, once", () => {
  expect(examineStandby([server], [miss("h1", 7), miss("h2", 5)]).problems).toMatchObject([
    { kind: "server", subject: server.address, summary: expect.stringContaining("nodes h1"), sinceMs: 5 },
  ]);
});

test("examineStandby() raises no alarm for a missing server, or for an address of none", () => {
  expect(examineStandby([{ ...server, state: "missing" }], [miss("h1", 7)])).toEqual({
    problems: [],
    unobserved: [],
  });
  expect(examineStandby([], [miss("h1", 7)])).toMatchObject({
    problems: [],
    unobserved: [{ subject: "the server at 192.0.2.2:8502" }],
  });
});

test("examineStandby() names a node once that knows the server by a name and by its address", () => {
  const [problem] = examineStandby([server], [miss("h1", 7), miss("h1", 5)]).problems;
  expect(problem?.summary).toContain(": node h1 cannot connect");
});

test("examineStandby() names the nodes that reach one of three servers, and only notes a node that reaches two", () => {
  const other = (node: string) => ({ ...miss(node, 5), address: "192.0.2.3:8502" });
  const unreached = [miss("h1", 7), other("h1"), miss("h2", 7), other("h2"), other("h3")];
  expect(examineStandby([], [], unreached, 3)).toMatchObject({
    problems: [
      { code: "node-one-server", summary: expect.stringMatching(/^nodes h1.* h2 reach only one server/) },
    ],
    unobserved: [{ reason: expect.stringContaining("node h3 never") }],
  });
});

test("examineStandby() advises no firewall and no list to a node that lacks the servers' address family", () => {
  const [problem] = examineStandby([], [], [{ ...miss("h1", 7), onlyFamily: 6 }], 2).problems;
  expect(problem?.fix).toMatch(/^give each server an IPv6 address, .* restart it$/);
});
