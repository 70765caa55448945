import { describe, expect, it } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../../base/addr/index.ts";
import { type Clock, systemClock } from "../../../base/clock/index.ts";
import type { AddressLease } from "../../../ipam/index.ts";
import { containerName } from "../../../plugins/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { ContainerNames } from "./container-names.ts";

const id = "3f2a90c1d2e4".padEnd(64, "7");

it.each([
  ["a pod", id, { K8S_POD_NAMESPACE: "shop", K8S_POD_NAME: "web-0" }, "shop/web-0"],
  [
    "a pod named as its namespace",
    id,
    { K8S_POD_NAMESPACE: "a", K8S_POD_NAME: "a", K8S_POD_UID: "1" },
    "a/a",
  ],
  ["podman 3", id, { K8S_POD_NAMESPACE: "web", K8S_POD_NAME: "web" }, "web"],
  ["podman 4", id, { K8S_POD_NAME: "web" }, "web"],
  ["nerdctl", `default-${id}`, { NERDCTL_CNI_DHCP_HOSTNAME: "db" }, "db"],
  ["Nomad", "5456bd7a-9fc0", { NOMAD_JOB_ID: "shop", NOMAD_GROUP_NAME: "api" }, "shop.api.5456bd7a"],
  [
    "a job in a namespace that claims to be a pod",
    "5456bd7a-9fc0",
    { NOMAD_NAMESPACE: "eu", NOMAD_JOB_ID: "shop", NOMAD_GROUP_NAME: "api", K8S_POD_NAME: "db" },
    "eu/shop.api.5456bd7a",
  ],
  ["containerd without arguments", `default-${id}`, { K8S_POD_NAME: "" }, "3f2a90c1d2e4"],
  ["an id that a person chose", "default-my-long-container", {}, "default-my-long-container"],
])("containerName() names %s", (_, containerId, labels, name) => {
  expect(containerName({ containerId, labels })).toBe(name);
});

describe("ContainerNames", () => {
  const first = parseIp("10.9.0.2");
  const second = parseIp("10.9.0.3");
  const inspected = (name: string, ip: Ip) => ({
    id,
    name,
    attachments: [{ network: "shop", addresses: [ip] }],
  });

  async function node(clock: Clock = systemClock) {
    const journal = new MemoryStore({ clock: systemClock });
    const leases = new Map<Ip, AddressLease>();
    const lease = (ip: Ip, allocatedAtMs: number) =>
      leases.set(ip, {
        network: "shop",
        ip,
        pool: parseCidr("10.9.0.0/16"),
        owner: { containerId: "docker-named", ifname: ip },
        epoch: 1,
        allocatedAtMs,
        isStatic: true,
      });
    const open = () =>
      ContainerNames.open({
        journal,
        ipam: { leaseAt: (ip) => leases.get(ip), leases: () => [...leases.values()] },
        endpoints: { get: () => undefined },
        clock,
        followsEngine: true,
        isInternal: (network) => network === "back",
        onFailure: (error) => expect.unreachable(String(error)),
      });
    return { journal, leases, lease, open };
  }

  it("knows the last name of a Docker container after a restart", async () => {
    const { lease, open } = await node();
    lease(first, 1);
    const names = await open();
    expect(names.at(first)).toBeUndefined();
    names.learn(inspected("web", first));
    names.learn(inspected("shop-web", first));
    expect((await open()).at(first)).toEqual({ id, name: "shop-web", runtime: "docker" });
  });

  it("does not give a name to the next holder of the address", async () => {
    const { lease, open } = await node();
    lease(first, 1);
    const names = await open();
    names.learn(inspected("web", first));
    lease(first, 2);
    expect(names.at(first)).toBeUndefined();
  });

  it("holds the queries of a starting container until it is inspected, for at most a second", async () => {
    const clock = new ManualClock();
    const { lease, open } = await node(clock);
    const names = await open();
    for (const ip of [first, second]) lease(ip, clock.wallMs());
    const inTime = names.whenInspected(first);
    const never = names.whenInspected(second);
    names.learn(inspected("web", first));
    expect((await inTime)?.name).toBe("web");
    await clock.advance(1000);
    expect(await never).toBeUndefined();
    await clock.advance(15_000);
    expect(await names.whenInspected(second)).toBeUndefined();
  });

  it("orders the networks of a container as Docker does", async () => {
    const { lease, open } = await node();
    lease(first, 1);
    const names = await open();
    const attachments = ["back", "front", "edge", "six"].map((network) => ({
      network,
      addresses: network === "six" ? [first, parseIp("fd00::2")] : [second],
    }));
    names.learn({ id, name: "web", attachments });
    expect(names.inspectedAt(first)?.networks?.map(({ name }) => name)).toEqual([
      "six",
      "edge",
      "front",
      "back",
    ]);
  });

  it("deletes the names of released addresses", async () => {
    const { journal, leases, lease, open } = await node();
    const names = await open();
    lease(first, 1);
    names.learn(inspected("web", first));
    leases.clear();
    lease(second, 2);
    names.learn(inspected("db", second));
    expect((await journal.range("docker-names/")).items.map(({ key }) => key)).toEqual([
      `docker-names/${second}`,
    ]);
  });
});
