import { describe, expect, test } from "vitest";
import type { ProcessStatus } from "../../api/index.ts";
import {
  assertSuits,
  type Change,
  type Machine,
  planInit,
  planJoin,
  planServerJoin,
  type StoreFacts,
} from "./plan.ts";
import { Settings, type SetupCommand } from "./settings.ts";

type State = Machine & StoreFacts;

const settingsOf = (text: string) => new Settings("heddle.yaml", text);
const running = { isEnabled: true, isActive: true };
const connected = { components: [{ name: "server", state: "ok" }] } as unknown as ProcessStatus;
const certified = { name: "n1", fabric: "f" };

const fresh: State = {
  settings: settingsOf("# options\n"),
  dataDir: "/data",
  runDir: "/run",
  status: undefined,
  hasNewerSettings: false,
  hasStore: false,
  hasJournal: false,
  certified: undefined,
  hasAdminToken: false,
  hasBackup: false,
  hasJoinToken: false,
  roles: [],
  units: {},
};

function desiredOf(command: SetupCommand, { settings }: State, advertise?: string): Settings {
  return settings.with(command, { ...(command === "join" ? { server: "a:1" } : { acl: "deny" }), advertise });
}

function plan(command: SetupCommand, state: State, advertise?: string): readonly Change[] {
  assertSuits(command, state);
  const desired = desiredOf(command, state, advertise);
  if (command === "server")
    return planServerJoin(command, state, desired, !state.isInvited && !state.hasStore);
  return command === "init" ? planInit(state, desired, state) : planJoin(state, desired, "n1");
}

/** Returns the machine after the changes. */
function changed(command: SetupCommand, state: State, changes: readonly Change[], advertise?: string): State {
  const process = {
    status: connected,
    hasJournal: true,
    hasStore: command !== "join",
    isInvited: false,
    hasNewerSettings: false,
  };
  let now = state;
  for (const { kind, target } of changes) {
    const effects: Record<Change["kind"], Partial<State>> = {
      consul: {},
      secret: { hasAdminToken: true },
      settings: { settings: desiredOf(command, now, advertise), hasNewerSettings: now.status !== undefined },
      store: { hasStore: true },
      certificate: { certified },
      enable: { units: { ...now.units, [target]: running }, ...(target.endsWith(".service") && process) },
      restart: process,
      start: { hasBackup: true },
      token: { hasJoinToken: true },
      "server-token": { needsServerToken: false },
      admission: { isInvited: true },
      disable: { units: { ...now.units, [target]: { isEnabled: false, isActive: false } } },
      "docker-plugin": {},
      "docker-dns": {},
      "docker-restart": {},
    };
    now = { ...now, ...effects[kind] };
  }
  return now;
}

const setUpBy = (command: SetupCommand) => changed(command, fresh, plan(command, fresh));
const kinds = (changes: readonly Change[]) => changes.map(({ kind }) => kind);

test("init writes its files before it starts anything, and makes the first backup last", () => {
  expect(kinds(plan("init", fresh))).toEqual(["secret", "settings", "enable", "token", "enable", "start"]);
});

test("join gets the certificate before it writes a setting", () => {
  expect(kinds(plan("join", fresh))).toEqual(["certificate", "settings", "enable"]);
});

test("a node becomes a server, also when the command is repeated after any of its changes", () => {
  const node = setUpBy("join");
  const changes = plan("server", node);
  expect(kinds(changes)).toEqual(["admission", "settings", "enable", "disable", "enable", "start"]);
  for (let made = 0; made <= changes.length; made++) {
    const killed = changed("server", node, changes.slice(0, made));
    expect(plan("server", killed)).toEqual(changes.slice(made));
  }
});

describe.each(["init", "join", "server"] as const)("%s", (command) => {
  test("reaches the same state when it is repeated after any of its changes", () => {
    const changes = plan(command, fresh);
    for (let made = 0; made <= changes.length; made++) {
      const killed = changed(command, fresh, changes.slice(0, made));
      expect(changed(command, killed, plan(command, killed))).toEqual(setUpBy(command));
    }
    expect(plan(command, setUpBy(command))).toEqual([]);
  });

  test("restarts the unit for a new setting, also if it was killed after writing it", () => {
    const changes = plan(command, setUpBy(command), "192.0.2.1");
    expect(kinds(changes)).toEqual(["settings", "restart"]);
    const killed = changed(command, setUpBy(command), changes.slice(0, 1), "192.0.2.1");
    expect(kinds(plan(command, killed, "192.0.2.1"))).toEqual(["restart"]);
  });

  test.each<[string, Partial<State>, Partial<State>]>([
    ["/data has the data of a server .*apt purge", { hasStore: true }, { hasStore: false }],
    ["/data has the data of a node .*apt purge", { hasJournal: true }, { hasJournal: false }],
    [
      "run `systemctl disable --now heddle-server.service`",
      { units: { "heddle-server.service": running } },
      { units: {} },
    ],
    ["heddle up runs outside of systemd; stop it with `heddle down`", { roles: ["up"] }, { roles: [] }],
    [
      "line 2 sets store; remove that line",
      { settings: settingsOf("zone: b\nstore: memory\n") },
      { settings: settingsOf("zone: b\n") },
    ],
  ])("refuses with: %s", (message, cause, fix) => {
    expect(() => plan(command, { ...fresh, ...cause })).toThrow(new RegExp(message));
    expect(plan(command, { ...fresh, ...cause, ...fix })).not.toEqual([]);
  });

  test("refuses a machine of the other command", () => {
    const other = command === "init" ? "join" : "init";
    expect(() => plan(command, setUpBy(other))).toThrow(`was set up by \`heddle ${other}\``);
  });
});

test("init tells a server of an earlier release how it grows", () => {
  expect(() => plan("init", { ...fresh, hasStore: true })).toThrow(/`heddle token create`.*`--role server`/);
});

test("init refuses a machine on which join was killed", () => {
  expect(() => plan("init", { ...fresh, certified })).toThrow("has the data of a node");
});

test("init writes no new admin token after the operator has deleted the file", () => {
  expect(plan("init", { ...setUpBy("init"), hasAdminToken: false })).toEqual([]);
});

test("join makes a node of a removed server, and deletes its member last", () => {
  const former = { ...setUpBy("init"), isFormerServer: true };
  const changes = plan("join", former);
  expect(kinds(changes)).toEqual(["certificate", "settings", "enable", "disable", "disable", "store"]);
  const desired = desiredOf("join", former);
  expect([desired.owner, desired.value("acl")]).toEqual(["join", undefined]);
  for (let done = 1; done < changes.length; done++)
    expect(kinds(plan("join", changed("join", former, changes.slice(0, done)))).at(-1)).toBe("store");
});
