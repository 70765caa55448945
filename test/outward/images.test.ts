/**
 * Two machines boot a provider's stock image, one with plain Docker and one with Heddle. If their views of the outside
 * differ, the doctor must report it. After its fixes the views are the same, and no further port is open to the outside.
 */
import { expect, onTestFinished, test } from "vitest";
import { sh } from "../closed/machines.ts";
import { commandPoll } from "../lab/heddle.ts";
import { expectSameViews, seenAs } from "./comparison.ts";
import { images } from "./images.ts";
import { Machine, type Place, places } from "./machine.ts";
import { nameServers } from "./outside.ts";

const ofHost = seenAs("192.0.2.10", "2001:db8:1::10");

async function openPair(
  prepare: (machine: Machine) => unknown,
  startNode = (node: Machine) => node.startHeddle(),
  where: readonly Place[] = places,
) {
  const pair = await Promise.all([Machine.open(), Machine.open()]);
  onTestFinished(async () => void (await Promise.all(pair.map((each) => each.dispose()))), 120_000);
  await Promise.all(pair.map(prepare));
  const [plain, node] = pair;
  await startNode(node);
  await Promise.all(pair.map((each) => each.startDocker(where)));
  return { plain, node };
}

/** Waits for the doctor to report these problems, and runs each fix as the operator would. */
async function fix(node: Machine, problems = /^$/): Promise<void> {
  // The findings of probes outlast their cause by some seconds, and have no command as their fix.
  const examine = async (...options: readonly string[]) =>
    (await node.doctor(...options)).filter(({ code }) => code !== "host-container-probes");
  const summaries = async () => (await examine()).map(({ summary }) => summary).join("\n");
  await expect.poll(summaries, commandPoll).toMatch(problems);
  for (const { cure } of await examine("--fix")) sh(node.host, cure);
}

/** Returns how the router's calls of the host's ports end. It also asks for the containers' name server. */
function scan({ lab }: Machine): Promise<number[]> {
  sh(lab.router, "ip route replace 169.254.1.1 via 192.0.2.10");
  const calls = ["192.0.2.10", "2001:db8:1::10", "169.254.1.1"].flatMap((ip) => [
    ["dig", "+tries=1", "+time=1", `@${ip}`, "www.example.org"],
    ...(ip === "169.254.1.1" ? [53] : [53, 8080]).map((port) => ["busybox", "nc", "-w1", ip, `${port}`]),
  ]);
  return Promise.all(calls.map(async (call) => (await lab.router.runAsync(call)).status));
}

test.each(images)("$name: the doctor's fixes give containers the same outside", async (image) => {
  const { plain, node } = await openPair(async (machine) => {
    machine.resolveBy(`nameserver ${image.nameServer}`);
    machine.host.start(["busybox", "nc", "-ll", "-p", "8080", "-e", "true"]);
    await image.boot(machine.host);
  });
  const [before, after] = image.problems;
  await fix(node, before);
  await expectSameViews(() => plain, { Heddle: node }, places, { ofHost });

  node.installDns();
  await node.restartDocker();
  await fix(node, after);
  await expectSameViews(() => plain, { "Heddle with --dns": node }, places, { ofHost });
  const [ofPlain, ofNode] = await Promise.all([scan(plain), scan(node)]);
  expect(ofNode).toEqual(ofPlain);
  if (image.reload) {
    image.reload(node.host);
    await expectSameViews(() => plain, { "Heddle after a reload": node }, places, { ofHost });
  }
  await expect.poll(() => node.doctor(), commandPoll).toEqual([]);
});

test("containers keep the names of a private server in Docker's list, also after the doctor's fix for --upstream", async () => {
  const { plain, node } = await openPair(
    (machine) => {
      machine.resolveBy(`nameserver ${nameServers.public}`);
      machine.host.run(["tee", machine.config], { input: JSON.stringify({ dns: [nameServers.private] }) });
    },
    async (machine) => {
      await machine.startHeddle();
      machine.installDns();
    },
  );
  await expectSameViews(() => plain, { Heddle: node }, places, { ofHost });
  expect(await node.doctor()).toEqual([]);
  await node.startHeddle("--upstream", nameServers.public);
  await expect.poll(() => node.doctor(), commandPoll).toMatchObject([{ code: "host-engine-dns" }]);
  const found = await node.doctor();
  const [, option = ""] = /`(--upstream [^`]+)`/.exec(found[0]?.cure ?? "") ?? [];
  await node.startHeddle(...option.split(" "));
  await expectSameViews(() => plain, { Heddle: node }, places, { ofHost });
  expect(await node.doctor()).toEqual([]);
});

test("on a host that disables IPv6, programs get the same addresses first", async () => {
  const where = places.filter((place) => place !== "own network");
  const { plain, node } = await openPair(
    ({ host }) => sh(host, "sysctl -qw net.ipv6.conf.all.disable_ipv6=1"),
    (machine) => machine.startHeddle("--grpc", "0.0.0.0:8502"),
    where,
  );
  await node.meetAnotherNode();
  const listed = /with AI_ADDRCONFIG: ([\d.]+) \S+:\S+ instead of \1$/;
  await expectSameViews(() => plain, { Heddle: node }, where, {
    ofHost: seenAs("192.0.2.10", "none"),
    listed,
  });
});
