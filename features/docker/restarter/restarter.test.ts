import { expect, test } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { Restarter, restarterLimits } from "./restarter.ts";

const fenced = "remote: IPAM_FENCED: allocate address: no server has confirmed the node lease";
const portTaken = "driver failed programming external connectivity: remote: DOCKER_PORT_TAKEN: publish 8080";
const noSocket = (path: string) =>
  `legacy plugin: Post "http://plugin.moby.localhost/Plugin.Activate": dial unix ${path}: connect: connection refused`;
const noReply = 'Post "http://plugin.moby.localhost/IpamDriver.RequestAddress": context deadline exceeded';
const unattached =
  "attaching to network failed, make sure your network options are correct and check manager logs: context deadline exceeded";

interface Container {
  status: string;
  error: string;
  policy: string;
  networkMode: string;
  /** The error of the next start; empty for success. */
  refusal: string;
}

function setUp(described: Record<string, Partial<Container>>) {
  const containers = new Map<string, Container>(
    Object.entries(described).map(([name, each]) => [
      name,
      { status: "exited", error: fenced, policy: "always", networkMode: "shop", refusal: "", ...each },
    ]),
  );
  const node = { canAllocate: true, hasEngine: true, lists: 0, starts: [] as string[] };
  const clock = new ManualClock();
  const restarter = new Restarter({
    clock,
    isOwnNetwork: (id) => id === "shop",
    isSwarmNetwork: (name) => name === "shop",
    canAllocate: () => node.canAllocate,
    log: () => undefined,
    engine: {
      exited: async () => {
        if (!node.hasEngine) throw new FabricError("DOCKER_ENGINE_UNREACHABLE", "ask the engine: no socket");
        node.lists++;
        return [...containers.keys()];
      },
      inspect: async (id) => {
        const found = containers.get(id);
        return (
          found && {
            Id: id,
            Name: `/${id}`,
            State: { Status: found.status, Error: found.error },
            HostConfig: { RestartPolicy: { Name: found.policy }, NetworkMode: found.networkMode },
            NetworkSettings: { Networks: { [found.networkMode]: { NetworkID: found.networkMode } } },
          }
        );
      },
      start: async (id) => {
        node.starts.push(id);
        const container = containers.get(id) as Container;
        container.error = container.refusal;
        if (container.refusal !== "") throw new FabricError("DOCKER_ENGINE_ANSWER", "start: status 500");
        container.status = "running";
      },
    },
  });
  restarter.poll();
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      await clock.advance(1000);
      await restarter.idle();
    }
  };
  const waiting = () => restarter.status().waiting.map(({ name }) => name);
  return { containers, node, restarter, pass, waiting };
}

test("a container that was refused an address starts within a second after the fence opens", async () => {
  const { node, pass, waiting } = setUp({ web: {} });
  node.canAllocate = false;
  await pass(600);
  expect(node.starts).toEqual([]);
  expect(waiting()).toEqual(["web"]);
  node.canAllocate = true;
  await pass(1);
  expect(node.starts).toEqual(["web"]);
  expect(waiting()).toEqual([]);
});

test.each([
  ["unless-stopped", { policy: "unless-stopped" }],
  ["on-failure", { policy: "on-failure" }],
  ["a missing plugin", { error: 'legacy plugin: plugin "heddle" not found' }],
  [
    "a stopped agent",
    { error: 'Post "http://%2Frun%2Fheddle%2Fdocker.sock/IpamDriver.RequestAddress": EOF' },
  ],
  ["a stopped agent on Docker 29", { error: noSocket("/run/docker/plugins/heddle.sock") }],
  ["a stopped agent behind a spec file", { error: noSocket("/run/heddle/docker.sock") }],
  ["a silent agent on Docker 29", { error: noReply }],
  ["a disabled plugin for Swarm", { error: unattached }],
  [
    "a Swarm without managers",
    { error: "Could not attach to network x: rpc error: code = DeadlineExceeded" },
  ],
  ["an exhausted pool", { error: "remote: IPAM_POOL_EXHAUSTED: take an address" }],
])("it starts a container with %s", async (_, container) => {
  const { node, pass } = setUp({ web: container });
  await pass(1);
  expect(node.starts).toEqual(["web"]);
});

test.each([
  ["has no restart policy", { policy: "no" }],
  ["was stopped by its user", { error: "" }],
  ["never ran", { status: "created" }],
  ["has a port that is taken", { error: portTaken }],
  ["lacks another plugin", { error: 'plugin "weave" not found' }],
  ["cannot connect to another plugin", { error: noSocket("/run/docker/plugins/weave.sock") }],
  ["got no reply in another plugin's network", { error: noReply, networkMode: "weave" }],
  ["was not attached to an overlay", { error: unattached, networkMode: "old" }],
  ["has lost its Swarm's network", { error: "Could not attach to network x: rpc error: code = NotFound" }],
  ["lacks a volume", { error: "error while mounting volume: NFS_ERROR: no such device" }],
  ["needs a stopped container", { error: "non running container", networkMode: "container:other" }],
])("it leaves a container alone that %s", async (_, container) => {
  const { node, pass, waiting } = setUp({ web: container });
  await pass(60);
  expect(node.starts).toEqual([]);
  expect(waiting()).toEqual([]);
});

test("a container in the network namespace of another starts after that one", async () => {
  const error = "cannot join network of a non running container: web";
  const { node, pass } = setUp({ sidecar: { error, networkMode: "container:web" }, web: {} });
  await pass(1);
  expect(node.starts).toEqual(["web", "sidecar"]);
});

const sharing = (name: string) => ({
  error: `cannot join network of a non running container: ${name}`,
  networkMode: `container:${name}`,
});

test("a chain of containers that share namespaces waits as a whole, and starts in its order", async () => {
  const { node, pass, waiting } = setUp({ c: sharing("b"), b: sharing("a"), a: sharing("web"), web: {} });
  node.canAllocate = false;
  await pass(1);
  expect(waiting()).toEqual(["web", "a", "b", "c"]);
  node.canAllocate = true;
  await pass(1);
  expect(node.starts).toEqual(["web", "a", "b", "c"]);
});

test("the rest of a chain starts when its first containers already run", async () => {
  const { node, pass } = setUp({
    c: sharing("b"),
    b: sharing("a"),
    a: { status: "running", error: "", networkMode: "container:web" },
    web: { status: "running", error: "" },
  });
  await pass(1);
  expect(node.starts).toEqual(["b", "c"]);
});

test.each([
  ["shop", ["sidecar"]],
  ["bridge", []],
])(
  "after it lost the race against a container of the network %s, it starts %j",
  async (networkMode, starts) => {
    const { node, pass } = setUp({
      sidecar: { error: "cannot join network of a non running container: web", networkMode: "container:web" },
      web: { status: "running", error: "", networkMode },
    });
    await pass(1);
    expect(node.starts).toEqual(starts);
  },
);

test("it retries with growing delays, and a container that fails does not hold up others", async () => {
  const { containers, node, pass } = setUp({ web: { refusal: portTaken }, db: {} });
  await pass(32);
  expect(node.starts).toEqual(["web", "db", "web", "web", "web", "web", "web"]);
  (containers.get("web") as Container).refusal = "";
  await pass(restarterLimits.restartMaxMs / 1000);
  expect(containers.get("web")?.status).toBe("running");
});

test("it reports a container whose Docker network was purged, until the container is removed", async () => {
  const error =
    "remote: DOCKER_POOL_NOT_FOUND: the pool is unknown on this node; recreate the Docker network";
  const { containers, restarter, pass, waiting } = setUp({ web: { error, refusal: error } });
  await pass(60);
  expect(restarter.status().waiting).toEqual([{ name: "web", error }]);
  containers.delete("web");
  await pass(restarterLimits.restartMaxMs / 1000);
  expect(waiting()).toEqual([]);
});

test("a waiting container stays down when its user removes the restart policy", async () => {
  const { containers, node, pass, waiting } = setUp({ web: {} });
  node.canAllocate = false;
  await pass(5);
  (containers.get("web") as Container).policy = "no";
  node.canAllocate = true;
  await pass(60);
  expect(node.starts).toEqual([]);
  expect(waiting()).toEqual([]);
});

test("it waits for an engine that starts late, and then asks nothing until the next refusal", async () => {
  const { node, restarter, pass } = setUp({ web: {} });
  node.hasEngine = false;
  await pass(100);
  node.hasEngine = true;
  await pass(600);
  expect(node).toMatchObject({ starts: ["web"], lists: 1 });
  restarter.poll();
  await pass(1);
  expect(node.lists).toBe(2);
});

test("a waiting container has its networks, which tell its tenant", async () => {
  const { restarter, pass } = setUp({ web: { refusal: fenced } });
  await pass(3);
  expect(restarter.waiting()).toMatchObject([{ name: "web", networkIds: ["shop"] }]);
});
