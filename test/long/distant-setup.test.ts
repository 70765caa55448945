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
  const printed = s1.sh(`heddle init ${located(s1)} --zone cloud`);
  for (const port of ["TCP 0.0.0.0:8502", "TCP 8504, 8505", "UDP 51872"]) expect(printed).toContain(port);
  const [nodeLine = "", serverLine = ""] = printed.match(/heddle join heddle1\S+/g) ?? [];
  expect(serverLine).toContain(`@${s1.host.publicAddress}:8502`);
  expect(settingsOf(s1)).toMatchObject({
    "public-address": s1.host.publicAddress,
    zone: "cloud",
    relay: "true",
  });

  expect(s2.sh(`! ${serverLine} 2>&1`)).toContain(`--public-address ${s2.host.publicAddress}`);
  s2.sh(`${serverLine} ${located(s2)}`);
  s3.sh(`${serverLine} ${located(s3)} --no-relay`);
  expect(JSON.parse(s3.sh(`${serverLine} ${located(s3)} --dry-run --json`)).changes).toEqual([]);
  expect(n1.sh(`${nodeLine} --dry-run`)).toContain("This was a dry run");
  n1.sh(`heddle join ${JSON.parse(s2.sh("heddle token create --json")).join} --wireguard-go`);
  expect(settingsOf(n1)).toEqual({ server: `${s2.host.publicAddress}:8502`, "wireguard-go": "true" });

  await expect
    .poll(() => s1.sh("heddle server ls || true"), { timeout: 90_000, interval: 1000 })
    .toContain("survives the loss of 1 server");
  expect(JSON.parse(s1.sh("heddle node relays --json")).relays).toEqual(["s1", "s2"]);
}, 900_000);
