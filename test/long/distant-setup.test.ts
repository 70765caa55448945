/** `heddle init` and `heddle join` build a fabric at three providers with one command per machine. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { debianPackage } from "../lab/debian-package.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import { type PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";

const settingsOf = (machine: PackagedHost): unknown => parse(machine.sh("cat /etc/heddle/heddle.yaml"));
const located = ({ host }: PackagedHost) => `--public-address ${host.publicAddress} --wireguard-go`;

test("the printed lines work from other sites, and servers with a public address relay", async () => {
  const hosts = new PackagedHosts(debianPackage, new DistantLab());
  onTestFinished(() => hosts.dispose());
  const add = async (name: string, site: number) => {
    const machine = await hosts.add(name, site);
    copyFileSync("/usr/bin/wireguard-go", join(machine.root, "usr/bin/wireguard-go"));
    return machine;
  };
  const s1 = await add("s1", sites.cloud);
  const s2 = await add("s2", sites.twin);
  const s3 = await add("s3", sites.hosting);
  const n1 = await add("n1", sites.office);

  expect(s1.sh(`! heddle init --advertise ${s1.host.publicAddress} 2>&1`)).toContain("--public-address");
  const printed = s1.sh(`heddle init ${located(s1)} --zone cloud --docker-dns`);
  for (const port of ["TCP 0.0.0.0:8502", "TCP 8504, 8505", "UDP 51872"]) expect(printed).toContain(port);
  expect(printed.match(/heddle join \S+ --docker-dns$/gm)).toHaveLength(2);
  expect(s1.sh("heddle token create 2>&1")).toMatch(/heddle join \S+ --docker-dns$/m);
  const [nodeLine = "", serverLine = ""] = printed.match(/heddle join heddle1\S+/g) ?? [];
  expect(serverLine).toContain(`@${s1.host.publicAddress}:8502`);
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
  expect(n1.sh(`${nodeLine} --dry-run`)).toContain("This was a dry run");
  const ofHost = () =>
    n1.sh("cat /etc/docker/daemon.json /proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal");
  n1.sh("systemctl start docker; docker import /srv/box.tar box");
  const before = ofHost();
  n1.sh(`heddle join ${JSON.parse(s2.sh("heddle token create --json")).join} --wireguard-go --docker-dns`);
  expect(settingsOf(n1)).toEqual({
    server: `${s2.host.publicAddress}:8502`,
    "wireguard-go": "true",
    "fast-path": "true",
  });
  expect(n1.sh("heddle status || true")).toMatch(/^fast path +ok +active/m);
  const resolver = () =>
    n1.sh("docker run --rm box sh -c 'while read line; do echo $line; done </etc/resolv.conf'");
  expect(resolver()).toContain("nameserver 169.254.1.1");

  await expect
    .poll(() => s1.sh("heddle server ls || true"), { timeout: 90_000, interval: 1000 })
    .toContain("survives the loss of 1 server");
  expect(JSON.parse(s1.sh("heddle node relays --json")).relays).toEqual(["s1", "s2"]);

  n1.sh("dpkg --purge heddle");
  expect(ofHost()).toBe(before);
  expect(resolver()).not.toContain("169.254.1.1");
}, 900_000);
