/** `limits:` from the file to the options of a process. test/e2e/limits.test.ts shows the effects. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { defaultHttpLimits } from "../../api/index.ts";
import { printQuantity } from "../../base/text/index.ts";
import { controlServerLimits } from "../../control/index.ts";
import { defaultStoreLimits } from "../../store/index.ts";
import { suiteDirectory } from "../../test/fixtures/directory.ts";
import { productFiles } from "../../test/rules/source-files.ts";
import { createProgram } from "../program.ts";
import { ConfigFile } from "./config-file.ts";
import { type LimitSettings, processLimits } from "./limit-settings.ts";
import { settableLimits } from "./settable-limits.ts";

const root = suiteDirectory();
const { commands } = createProgram();

function read(text: string, role = "up", store = "") {
  const path = join(root, "heddle.yaml");
  writeFileSync(path, text);
  const command = commands.find((each) => each.name() === role);
  if (!command) throw new Error(`no command ${role}`);
  return processLimits(ConfigFile.read(path).flagsFor(command)["limits"] as LimitSettings, store);
}

test("a process gets the limits of its role, as people write them", () => {
  const text = "limits:\n  sessions: 60,000\n  dns-udp-size: 1.2 kB\n  http-idle-timeout: 1m30s\n";
  const http = { keepAliveMs: 90_000 };
  expect(read(text, "server")).toEqual({ http, registry: { sessionsMax: 60_000 } });
  expect(read(text, "agent")).toEqual({ http, dns: { udpBytesMax: 1200 } });
  expect(read("limits:\n  # none\n")).toEqual({});
});

test.each(settableLimits)(
  "$key accepts its bounds and nothing beyond",
  ({ key, unit, min, max, targets }) => {
    const set = (value: number) => read(`limits:\n  ${key}: ${printQuantity(value, unit)}`);
    for (const value of [min, max])
      for (const target of targets) expect(set(value)).toHaveProperty(target, value);
    for (const value of [min - 1, max + 1])
      expect(() => set(value)).toThrow(`line 2: limits.${key}: expected`);
  },
);

test.each([
  ["limits:\n  sesions: 5", 'line 2: unknown limit "sesions"; did you mean sessions?'],
  ["limits:\n  udpBytesMax: 600", "did you mean dns-udp-size?"],
  ["limit:\n  sessions: 5", "did you mean limits?"],
  ["sessions: 5", "sessions is a limit; indent it"],
  ["limits: 5", "expected indented lines"],
  ["limits:\n  sessions: 1.5", "expected a count from 1 to 200000"],
  ["limits:\n  http-idle-timeout: 1d", "expected a duration from 1s to 1h"],
  ["limits:\n  http-idle-timeout: 5000", "expected a duration from 1s to 1h"],
  ["limits:\n  txn-size: 2MiB\n  http-body-size: 1MiB", "line 3: limits.http-body-size is less than"],
])("refuses %j", (text, message) => {
  expect(() => read(text)).toThrow(message);
});

test("the size of a value must fit the engine of the store", () => {
  const text = "limits:\n  kv-value-size: 800KiB";
  expect(() => read(text, "server", "etcd:http://127.0.0.1:2379")).toThrow("at most 700KiB");
});

test("the largest settings fit the fixed limits", () => {
  const max = (key: string) => settableLimits.find((each) => each.key === key)?.max ?? Number.NaN;
  expect(max("kv-value-size")).toBeLessThan(defaultHttpLimits.bodyBytesMax);
  expect(max("kv-value-size")).toBeLessThan(defaultStoreLimits.valueBytesMax);
  expect(max("txn-size")).toBeLessThanOrEqual(max("http-body-size"));
  expect(max("http-body-size")).toBeLessThan(controlServerLimits.messageMaxBytes);
  expect(max("sessions") + max("agents")).toBeLessThan(defaultStoreLimits.leasesMax);
});

test("messages advise raising only limits that have a key", () => {
  const keys = settableLimits.map(({ key }) => `limits.${key}`);
  const advice = /(?<=(?:raise|See) )(?:limits\.[a-z-]+|[a-z]\w+Max\b)/g;
  const named = productFiles().flatMap(({ text }) => text.match(advice) ?? []);
  expect(named).toContain("limits.sessions");
  expect(named.filter((name) => !keys.includes(name))).toEqual([]);
});
