/**
 * Arguments for every command. A command that needs none has no entry; a new one that needs some fails the test with
 * its usage. Commands that would change the machine or end the fabric are dry runs, or are refused.
 */
import type { Command } from "commander";
import { createProgram } from "../../cli/program.ts";
import type { Host } from "../lab/host.ts";
import type { Entries } from "./route-calls.ts";

/** `DIR` is a folder of the test, which has `policy.json`, `keys.json`, `set.json` and `snapshot`. */
function argumentsOf({ accessor, joinToken, server, container }: Entries): Readonly<Record<string, string>> {
  const kubernetes = "--kubeconfig DIR/absent";
  return {
    init: "--dry-run",
    join: `${joinToken}@${server} --dry-run`,
    up: "--no-docker",
    agent: `--no-docker --server ${server}`,
    down: "--purge --dry-run",
    status: "--fabric",
    trace: `${container} ${container}:80`,
    explain: "web.service.consul",
    dns: "web.service.consul",
    "network create": "web --pool 10.91.0.0/16",
    "network update": "web --separate",
    "network show": "demo",
    "network rm": "web",
    "policy apply": "DIR/policy.json",
    "policy suggest": "--network demo --for 1s",
    "policy show": "demo/web",
    "policy rm": "demo/web",
    "ipam who": container,
    "peer add": "web --network demo --via h1",
    "peer file": "web",
    "peer update": "web --label a=b",
    "peer rm": "web",
    "bgp peer add": "web --address 10.77.1.1 --as 65000 --node n1",
    "bgp peer update": "web --as 65001",
    "bgp peer rm": "web",
    "route add": "10.0.5.0/24 --via n1 --nodes",
    "route update": "10.0.5.0/24 --via n1",
    "route show": "10.0.5.0/24",
    "route rm": "10.0.5.0/24",
    "service show": "web",
    "service register": "--name web --port 80",
    "service deregister": "web",
    "service maintenance": "web --enable",
    "service release-address": "192.0.2.200",
    "kv get": "web",
    "kv put": "web blue",
    "kv rm": "web",
    "kv import": "@DIR/keys.json",
    render: "haproxy --service web --allow-none --dry-run",
    watch: "--type key --key web",
    lock: "locks/web true",
    "event fire": "web --node h.*",
    plan: "DIR/set.json",
    apply: "DIR/set.json --yes",
    "set rm": "web --yes",
    "server forget": "s3",
    "server expect": "1",
    "node forget": "n1",
    "node maintenance": "--disable",
    "node revoke": "n1",
    forget: "n1",
    "tenant add": "lab",
    "tenant show": "lab",
    "tenant update": "lab --quota services=50",
    "tenant token create": "--tenant lab --read-only",
    "tenant token rm": "00000000-0000-4000-8000-000000000000",
    "tenant rm": "lab --yes",
    "token rm": "0123456789abcdef",
    "acl token create": "--service-identity web",
    "acl token update": `${accessor} --description web`,
    "acl token show": accessor,
    "acl token rm": accessor,
    "acl policy create": "--name other --rules @DIR/rules.hcl",
    "acl policy update": "web --description web",
    "acl policy show": "web",
    "acl policy rm": "web",
    "acl role create": "--name other --service-identity web",
    "acl role update": "web --description web",
    "acl role show": "web",
    "acl role rm": "web",
    "snapshot save": "DIR/saved",
    "snapshot restore": "DIR/snapshot --key web",
    "snapshot inspect": "DIR/snapshot",
    "recover addresses": "10.77.1.1",
    "recover machine": "--moved",
    "link add": `web --server ${server} --token ${joinToken}`,
    "link rm": "web",
    "link revoke": "web",
    "export add": "web",
    "export rm": "web",
    "docker install": "--dry-run --engine-config DIR/daemon.json --plugin-dir DIR",
    "docker uninstall": "--dry-run --engine-config DIR/daemon.json --plugin-dir DIR",
    "cni install": "--network demo --bin-dir DIR --conf-dir DIR",
    "cni uninstall": "--bin-dir DIR --conf-dir DIR",
    "netavark install": "--plugin-dir DIR",
    "netavark uninstall": "--plugin-dir DIR",
    "kubernetes prepare-store": `${kubernetes} --node h1`,
    "kubernetes supervise": `${kubernetes} --node h1 --service ${server} -- true`,
    "kubernetes check-removal": kubernetes,
    "kubernetes begin-removal": `${kubernetes} --node h1`,
    "kubernetes finish-removal": kubernetes,
  };
}

function commandsBelow(parent: Command, words: readonly string[]): { name: string; command: Command }[] {
  return parent.commands.flatMap((command) => {
    const own = [...words, command.name()];
    // `server` is both a process and a group.
    const runs = command.commands.length === 0 || command.options.some(({ long }) => long === "--data-dir");
    return [...(runs ? [{ name: own.join(" "), command }] : []), ...commandsBelow(command, own)];
  });
}

export const commands = commandsBelow(createProgram(), []);

/** Returns the arguments of `heddle`, with the directories of the host. */
export function commandCall(
  { name, command }: (typeof commands)[number],
  entries: Entries,
  { runDir, dataDir }: Host,
  directory: string,
): string[] {
  const places = Object.entries({ "--run-dir": runDir, "--data-dir": dataDir });
  const own = argumentsOf(entries)[name]?.split(" ") ?? [];
  return [
    ...name.split(" "),
    ...places.filter(([flag]) => command.options.some(({ long }) => long === flag)).flat(),
    ...own.map((word) => word.replace(/(?<=^@?)DIR/, directory)),
  ];
}
