import type { networkInterfaces } from "node:os";
import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { EngineBridges } from "./bridges.ts";

function host(links: Record<string, string>) {
  const clock = new ManualClock();
  const read = () =>
    Object.fromEntries(Object.entries(links).map(([link, cidr]) => [link, [{ family: "IPv4", cidr }]]));
  const bridges = new EngineBridges(clock, read as typeof networkInterfaces);
  return { clock, bridges, has: (ip: string) => bridges.has(parseIp(ip)) };
}

test("Docker's bridges have clients, and the host's other interfaces do not", () => {
  const { has } = host({
    docker0: "172.17.0.1/16",
    "br-0123456789ab": "172.18.0.1/16",
    "br-lan": "192.168.1.1/24",
  });
  expect(["172.17.0.2", "172.18.9.9", "192.168.1.7"].map(has)).toEqual([true, true, false]);
});

test("a bridge counts soon after it appears or gets its name, and no longer after it is gone", async () => {
  const links: Record<string, string> = { mail0: "172.22.1.1/24" };
  const { has, clock, bridges } = host(links);
  expect(has("172.22.1.2")).toBe(false);
  bridges.chosenNames = ["mail0"];
  await clock.advance(100);
  expect(has("172.22.1.2")).toBe(true);
  delete links["mail0"];
  await clock.advance(10_000);
  expect(has("172.22.1.2")).toBe(false);
});

test("the list has a bridge soon after its first container has started", async () => {
  const links: Record<string, string> = {};
  const { clock, bridges } = host(links);
  bridges.noteJoin();
  expect(bridges.list()).toEqual([]);
  links["docker0"] = "172.17.0.1/16";
  await clock.advance(100);
  expect(bridges.list()).toEqual([{ link: "docker0", subnet: "172.17.0.0/16" }]);
});
