import { expect, test } from "vitest";
import { systemClock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { NodeRecord } from "../../../registry/index.ts";
import { readMembership } from "./engine-swarm.ts";
import { answerSwarmNetworks, askManagers } from "./questions.ts";

const overlay = { id: "s1", name: "shop", driver: "overlay", isInternal: false, services: [] };
const manager = { nodeId: "m1", networks: [overlay] };
const unreached = (reason: string) =>
  new FabricError("CONTROL_NODE_UNREACHED", "ask: it is away", { details: { reason } });

/** The node `nN` has the address 10.0.0.N, and gives its answers in turn. */
function ask(managerAddress: string, answers: Record<string, (object | null)[]>) {
  const nodes = Object.keys(answers).map((name) => ({ name, fabric: { underlay: [`10.0.0.${name[1]}`] } }));
  const fabric = {
    nodes: () => nodes as unknown as NodeRecord[],
    clock: systemClock,
    async ask(node: string) {
      const answer = answers[node]?.shift();
      if (answer instanceof Error) throw answer;
      return JSON.stringify(answer);
    },
  };
  return askManagers(
    fabric,
    { nodeId: "w1", role: "worker", managers: [{ nodeId: "m1", address: managerAddress }] },
    ["shop"],
  );
}

test("askManagers() asks the node with the manager's address, again while it is busy", async () => {
  const answers = { n1: [null], n2: [new FabricError("CONTROL_LIMIT", "ask: too many"), manager] };
  expect(await ask("10.0.0.2", answers)).toEqual({ kind: "known", networks: [overlay] });
  expect(answers.n1).toHaveLength(1);
});

test("askManagers() finds a manager at another address, and believes no manager of another Swarm", async () => {
  const answers = { n1: [{ nodeId: "other", networks: [] }], n2: [unreached("disconnected")], n3: [manager] };
  expect(await ask("192.0.2.1", answers)).toEqual({ kind: "known", networks: [overlay] });
});

test.each([
  ["is down", unreached("disconnected"), "silent"],
  ["must not be asked by this tenant", unreached("tenant"), "forbidden"],
])("askManagers() tells whether to wait for a manager that %s", async (_, error, kind) => {
  expect(await ask("10.0.0.1", { n1: [error] })).toMatchObject({ kind });
});

test.each([0, 1])(
  "answerSwarmNetworks() has a network that list %i lacks because of a lost leader",
  async (short) => {
    const listed = {
      id: "s1",
      name: "shop",
      driver: "overlay",
      ipamDriver: "",
      endpoints: [],
      addresses: [],
    };
    let lists = 0;
    const engine = {
      read: async () => ({ Swarm: { NodeID: "m1", LocalNodeState: "active", ControlAvailable: true } }),
      listNetworks: async () => (lists++ === short ? [] : [{ ...listed, isOfSwarm: true as const }]),
    };
    const answer = await answerSwarmNetworks(
      engine,
      JSON.stringify({ kind: "swarm-networks", names: ["shop"] }),
    );
    expect(JSON.parse(answer)).toEqual(manager);
  },
);

test("readMembership() takes a node in the state error for no worker", async () => {
  const read = async () => ({ Swarm: { LocalNodeState: "error", Error: "certificate has expired" } });
  expect(await readMembership({ read, listNetworks: async () => [] })).toMatchObject({
    role: "leaderless",
    failure: "certificate has expired",
  });
});
