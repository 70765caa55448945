/** Classifies every command by what it can destroy, so that a new command cannot delete unasked. */
import { afterEach, expect, test, vi } from "vitest";
import { describeCommand, withSubcommands } from "../packaging/described-command.ts";
import { ask } from "./ask.ts";
import { confirm, listing } from "./confirm.ts";
import { createProgram } from "./program.ts";

vi.mock("./ask.ts");
afterEach(() => vi.restoreAllMocks());

const preview = { action: "remove set shop", text: "- key shop/a", facts: {}, needsYes: true };

function answering(answer: string | undefined) {
  vi.mocked(ask).mockReset().mockResolvedValue(answer);
  vi.spyOn(process.stdout, "write").mockReturnValue(true);
  return vi.spyOn(process.stderr, "write").mockReturnValue(true);
}

test("confirm() lists the changes, and goes on after a yes", async () => {
  const stderr = answering("y");
  expect(await confirm({}, preview)).toBe(true);
  expect(stderr.mock.calls).toEqual([["- key shop/a\n"]]);
});

test.each([undefined, "", "n", "yes please"])("confirm() refuses the answer %j", async (answer) => {
  answering(answer);
  await expect(confirm({}, preview)).rejects.toMatchObject({ code: "CLI_NOT_CONFIRMED" });
});

test("confirm() takes no yes in place of a name", async () => {
  answering("yes");
  await expect(confirm({}, { ...preview, word: "shop" })).rejects.toThrow("the answer was not shop");
  answering("shop");
  expect(await confirm({}, { ...preview, word: "shop" })).toBe(true);
});

test("a dry run wins over --yes, and neither asks", async () => {
  answering(undefined);
  expect(await confirm({ dryRun: true, yes: true }, preview)).toBe(false);
  expect(await confirm({ yes: true }, preview)).toBe(true);
  expect(await confirm({}, { ...preview, needsYes: false })).toBe(true);
  expect(ask).not.toHaveBeenCalled();
});

test("listing() counts the names that it leaves out", () => {
  const names = Array.from({ length: 103 }, (_, n) => `key${n}`);
  expect(listing("keys:", names).split("\n").slice(-2)).toEqual(["  key99", "  … and 3 more"]);
});

const words = (text: string) => text.trim().split(/,\s+/);

/** They call `confirm`; test/e2e/confirmations.test.ts and test/long/consul-tutorial.test.ts run them. */
const asking =
  words(`acl token rm, apply, bgp peer update, consul finish, down, encryption, forget, kv rm, node forget, policy apply, policy rm, route update, set rm,
  snapshot restore, tenant rm, tenant token rm, upgrade finish`);

/** They destroy more than their arguments name only with one of these options, whose help names the loss. */
const withOption: Readonly<Record<string, readonly string[]>> = {
  join: ["--force"],
  "ca reset": ["--force"],
  "consul import": ["--accept"],
  "consul switch": ["--accept"],
  "network rm": ["--force"],
  "node leave": ["--force"],
  "recover quorum": ["--gone"],
  "recover finish": ["--gone"],
  "recover cancel": ["--gone"],
};

/** They delete or replace only what their arguments, their input or their own name says. */
const named =
  words(`init, up, server, agent, reload, server leave, server move, server forget, server expect, doctor,
  network create, network update, peer add, peer update, peer rm, route add, route rm,
  bgp peer add, bgp peer rm, service register, service deregister, service maintenance, service release-address,
  kv put, kv import, render, lock, event fire, plan, node maintenance, node relays, node revoke, lease, tenant add, tenant update,
  tenant token create, token create, token rm, acl bootstrap, acl token create, acl token update, acl policy create,
  acl policy update, acl policy rm, acl role create, acl role update, acl role rm, ca rotate, snapshot save, snapshot unwatch,
  recover begin, recover addresses, recover machine, link add, link rm, link revoke, export add, export rm, docker install,
  docker uninstall, cni install, cni uninstall, netavark install, netavark uninstall, kubernetes prepare-store,
  kubernetes supervise, kubernetes begin-removal, kubernetes finish-removal`);

/** Besides these, every `ls`, `show` and `status` only reads. */
const reading =
  words(`trace, flows, explain, dns, policy suggest, ipam who, peer file, kv get, kv export, watch, wait,
  snapshot inspect, kubernetes check-removal, version`);

const commands = new Map(
  withSubcommands(describeCommand(createProgram()))
    .filter(({ name, subcommands }) => subcommands.length === 0 || name === "heddle server")
    .map(({ name, options }) => [name.replace("heddle ", ""), options.map(({ flag }) => flag)]),
);

test("every command is classified once by what it can destroy", () => {
  const others = [...commands.keys()].filter((name) => !/\b(ls|show|status)$/.test(name));
  expect([...asking, ...Object.keys(withOption), ...named, ...reading].toSorted()).toEqual(others.toSorted());
});

test("exactly the commands that ask have --yes, and each has --dry-run", () => {
  const withYes = [...commands].filter(([, flags]) => flags.includes("--yes"));
  expect(withYes.map(([name]) => name).toSorted()).toEqual(asking);
  for (const [name, flags] of withYes) expect(flags, name).toContain("--dry-run");
});

test.each(Object.entries(withOption))("`heddle %s` has the options that name its loss", (name, flags) => {
  expect(commands.get(name)).toEqual(expect.arrayContaining([...flags]));
});
