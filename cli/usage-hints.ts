/**
 * Finds the command or option that a user has meant by a word of Docker, Consul or another command of Heddle. A hint is no
 * second name: the command still fails. The tables only say which words mean the same; the definitions decide which of
 * them a command has.
 */
import type { Command } from "commander";
import { fullName } from "./chosen-command.ts";
import { nearest } from "./config/nearest.ts";

/** Verbs with one meaning. A group's hint is the first of them that it has. */
const synonyms: readonly (readonly string[])[] = [
  ["create", "add", "register", "apply", "put", "install", "new"],
  ["update", "put", "apply", "register", "set", "edit", "modify"],
  ["show", "get", "inspect", "status", "read", "describe", "info"],
  ["ls", "list", "ps"],
  ["rm", "deregister", "forget", "uninstall", "delete", "del", "remove", "destroy", "revoke"],
];

/** Command lines of Docker and Consul that have other words here. */
export const foreignCommands: Readonly<Record<string, string>> = {
  "agent -dev": "heddle up",
  "agent -server": "heddle server",
  "catalog datacenters": "heddle link ls",
  "catalog nodes": "heddle node ls",
  "catalog services": "heddle service ls",
  "force-leave": "heddle forget",
  info: "heddle status",
  intention: "heddle policy",
  logs: "journalctl -u 'heddle*'",
  maint: "heddle node maintenance",
  members: "heddle node ls",
  monitor: "journalctl -f -u 'heddle*'",
  "network connect": "docker network connect",
  "network disconnect": "docker network disconnect",
  "operator raft": "heddle server ls",
  peering: "heddle link",
  ps: "heddle service ls",
  "service ps": "heddle service show",
  stop: "heddle down",
  "swarm init": "heddle init",
  "swarm join": "heddle join",
  "swarm join-token": "heddle token create",
  "swarm leave": "heddle node leave",
};

/** Options of Docker, Consul and Heddle, without their dashes. A command's hint is the first replacement that it has. */
export const foreignOptions: Readonly<Record<string, readonly string[]>> = {
  attachable: ["--swarm"],
  bind: ["--advertise"],
  "config-dir": ["--services-dir"],
  d: ["--docker"],
  domain: ["--dns-domain"],
  driver: ["--docker"],
  "enable-local-script-checks": ["--enable-local-scripts"],
  "enable-script-checks": ["--enable-scripts"],
  expires: ["--ttl"],
  "expires-ttl": ["--ttl"],
  f: ["--force", "--yes"],
  force: ["--yes"],
  format: ["--json"],
  internal: ["--policy internal"],
  "ip-range": ["--pool"],
  join: ["--server"],
  label: ["--meta", "--node-meta"],
  "label-rm": ["--remove-label"],
  "modify-index": ["--cas"],
  o: ["--output", "--json"],
  output: ["--json"],
  r: ["--recurse"],
  recursor: ["--upstream"],
  "retry-join": ["--server"],
  subnet: ["--pool", "--default-pool"],
  ttl: ["--expires"],
  y: ["--yes"],
};

/** More commands than this are no hint. */
const namedMax = 3;

/** Returns the advice for the first argument of `group`, which is none of its commands. */
export function commandHint(group: Command): string | undefined {
  const [word = ""] = group.args;
  const children = group
    .createHelp()
    .visibleCommands(group)
    .filter((each) => each.name() !== "help");
  const child = (name: string | undefined) => children.filter((each) => namesOf(each).includes(name ?? ""));
  // At the top, a verb has no object: `heddle rm` is not `heddle forget`.
  const verbs = group.parent ? synonyms.filter((each) => each.includes(word)).flat() : [];
  const meant = [
    verbs.flatMap(child).slice(0, 1),
    children.flatMap(descendants).filter((each) => namesOf(each).includes(word)),
    child(nearest(word.replace(/ies$/, "y"), children.flatMap(namesOf))),
  ].find(({ length }) => length > 0 && length <= namedMax);
  const foreign = foreignCommand(group);
  if (foreign || meant) return question(foreign ? [foreign] : (meant ?? []).map(fullName));
  return group.parent ? `use ${anyOf(children.map((each) => each.name()))}` : undefined;
}

/** Returns the advice for an option that `command` lacks. Consul's options have one dash. */
export function optionHint(command: Command, flag: string): string | undefined {
  const foreign = foreignCommand(command);
  if (foreign) return question([foreign]);
  const name = flag.replace(/^-+/, "");
  const own = flagsOf(command);
  if (own.includes(`--${name}`)) return question([`--${name}`]);
  const argument = command.registeredArguments
    .map((each) => each.name())
    .find((each) => (name === "f" ? each.endsWith("file") : each === name));
  if (argument) return `give the ${argument} as an argument, without ${flag}`;
  const replacements = Object.hasOwn(foreignOptions, name) ? foreignOptions[name] : undefined;
  const same = replacements?.find((each) => own.includes(each.replace(/ .*/, "")));
  if (same) return question([same]);
  if (/^token(-file)?$/.test(name) && own.includes("--ca-file")) return "set HEDDLE_TOKEN to the token";
  const siblings = command.parent?.parent ? command.parent.commands : [];
  const owners = siblings.filter((each) => flagsOf(each).includes(`--${name}`));
  if (owners.length > 0) return `it is an option of ${anyOf(owners.map((each) => `\`${fullName(each)}\``))}`;
  // `--no-x` is similar to `--x`, and means the opposite.
  const alike = own.filter((each) => each.startsWith("--no-") === name.startsWith("no-"));
  const similar = nearest(name, alike) ?? alike.find((each) => `--${name}`.startsWith(`${each}-`));
  return similar && question([similar]);
}

function foreignCommand(command: Command): string | undefined {
  const line = `${[fullName(command), ...command.args].join(" ")} `;
  return Object.entries(foreignCommands).find(([words]) => line.startsWith(`heddle ${words} `))?.[1];
}

function namesOf(command: Command): string[] {
  return [command.name(), ...command.aliases()];
}

function descendants({ commands }: Command): Command[] {
  return commands.flatMap((each) => [each, ...descendants(each)]);
}

function flagsOf(command: Command): string[] {
  return command
    .createHelp()
    .visibleOptions(command)
    .flatMap(({ long }) => long ?? []);
}

function question(meant: readonly string[]): string {
  return `did you mean ${anyOf(meant.map((each) => `\`${each}\``))}?`;
}

function anyOf(words: readonly string[]): string {
  return [words.slice(0, -1).join(", "), words.at(-1)].filter(Boolean).join(" or ");
}
