/**
 * `heddle init` and `heddle join` build a fabric at three providers with one command per machine. It grows from a template
 * while the first provider is lost.
 */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import type { ProcessStatus } from "../../api/index.ts";
import { kernelHasWireguard } from "../../kernel/index.ts";
import { debianPackage } from "../lab/debian-package.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import { type PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";

const settingsOf = (machine: PackagedHost): unknown => parse(machine.sh("cat /etc/heddle/heddle.yaml"));
const slowly = { interval: 1000 };
const located = ({ host }: PackagedHost) => `--public-address ${host.publicAddress} --wireguard-go`;

test("the printed lines work from other sites, also without the first provider and with only IPv6", async () => {
  const lab = new DistantLab();
  const hosts = new PackagedHosts(debianPackage, lab);
  onTestFinished(() => hosts.dispose());
  const add = async (name: string, site: number) => {
    const machine = await hosts.add(name, site);
    copyFileSync("/usr/bin/wireguard-go", join(machine.root, "usr/bin/wireguard-go"));
    return machine;
  };
  const [s1, s2, s3, n1, n6] = await Promise.all([
    add("s1", sites.cloud),
    add("s2", sites.twin),
    add("s3", sites.hosting),
    add("n1", sites.office),
    add("n6", sites.hosting2),
  ]);
  const overIpv6 = [s1, s2, s3].map(({ host }) => `[${lab.addIpv6(host)}]:8502`);
  lab.addIpv6(n6.host);
  n6.host.run(["ip", "-4", "address", "flush", "dev", "eth0"]);

  expect(s1.sh(`! heddle init --advertise ${s1.host.publicAddress} 2>&1`)).toContain("--public-address");
  const printed = s1.sh(`heddle init ${located(s1)} --zone cloud --docker-dns`);
  for (const port of ["TCP [::]:8502", "TCP 8504, 8505", "UDP 51872"]) expect(printed).toContain(port);
  expect(printed.match(/heddle join \S+ --docker-dns$/gm)).toHaveLength(2);
  expect(s1.sh("heddle token create 2>&1")).toMatch(/heddle join \S+ --docker-dns$/m);
  const [nodeLine = "", serverLine = ""] = printed.match(/heddle join heddle1\S+/g) ?? [];
  expect(serverLine).toContain(`@${s1.host.publicAddress}:8502`);
  expect(nodeLine.split("@")[1]).toBe(`${s1.host.publicAddress}:8502,2001:db8:1::10:8502`);
  expect(settingsOf(s1)).toMatchObject({
    "public-address": s1.host.publicAddress,
    zone: "cloud",
    relay: "true",
    "fast-path": "true",
  });

  expect(s2.sh(`! ${serverLine} 2>&1`)).toContain(`--public-address ${s2.host.publicAddress}`);
  s2.sh(`${serverLine} ${located(s2)}`);
  s3.sh(`${serverLine} ${located(s3)} --no-relay`);
  expect(JSON.parse(s3.sh(`${serverLine} ${located(s3)} --dry-run --json`)).changes).toEqual([]);
  // The later joins with that option carry out the fix.
  const withoutOption = (await kernelHasWireguard()) ? "This was a dry run" : "or add --wireguard-go";
  expect(n1.sh(`${nodeLine} --dry-run 2>&1 || true`)).toContain(withoutOption);
  expect(n1.sh(`${nodeLine} --wireguard-go --dry-run`)).toContain("This was a dry run");
  await expect
    .poll(() => s1.sh("heddle server ls || true"), slowly)
    .toContain("survives the loss of 1 server");
  expect(JSON.parse(s1.sh("heddle node relays --json")).relays).toEqual(["s1", "s2"]);

  const template = JSON.parse(s1.sh("heddle token create --ephemeral --json")).join;
  lab.cut(sites.cloud);
  n6.sh(`heddle join ${template} --wireguard-go`);
  const ofHost = () =>
    n1.sh("cat /etc/docker/daemon.json /proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal");
  n1.sh("systemctl start docker; docker import /srv/box.tar box");
  const before = ofHost();
  n1.sh(`heddle join ${template} --wireguard-go --docker-dns`);
  expect(lab.sent(sites.office).filter(({ to }) => to.startsWith("172.31."))).toEqual([]);
  expect(settingsOf(n1)).toEqual({
    server: expect.toBeOneOf([s2, s3].map(({ host }) => `${host.publicAddress}:8502`)),
    "wireguard-go": "true",
    "fast-path": "true",
  });
  // The agent follows the rules of the restarted Docker within seconds.
  await expect.poll(() => n1.sh("heddle status || true"), slowly).toMatch(/^fast path +ok +active/m);
  const resolver = () =>
    n1.sh("docker run --rm box sh -c 'while read line; do echo $line; done </etc/resolv.conf'");
  expect(resolver()).toContain("nameserver 169.254.1.1");

  const serverOfWorker = () => {
    const { components }: ProcessStatus = JSON.parse(n6.sh("heddle status --json || true"));
    return components.find(({ name, state }) => name === "server" && state === "ok")?.details?.["address"];
  };
  const isAtSecond = serverOfWorker() === overIpv6[1];
  lab.cut(sites.hosting2, isAtSecond ? sites.twin : sites.hosting);
  await expect.poll(serverOfWorker, slowly).toBe(overIpv6[isAtSecond ? 2 : 1]);

  n1.sh("dpkg --purge heddle");
  expect(ofHost()).toBe(before);
  expect(resolver()).not.toContain("169.254.1.1");
}, 900_000);
