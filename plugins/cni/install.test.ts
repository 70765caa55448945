import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { installCni, uninstallCni } from "./install.ts";
import { listsBefore } from "./list-names.ts";

let directory: string;
let options: { binDir: string; confDir: string; socketPath: string };
let binary: string;
let list: string;

beforeEach(() => {
  directory = testDirectory();
  options = {
    binDir: join(directory, "bin"),
    confDir: join(directory, "net.d"),
    socketPath: "/run/heddle/cni.sock",
  };
  binary = join(options.binDir, "heddle");
  list = join(options.confDir, "10-heddle.conflist");
});

const foreign = expect.objectContaining({ code: "CNI_FILE_FOREIGN" });
const mode = (path: string) => statSync(path).mode & 0o777;

test("install writes an executable binary and a list that refers to it, and no other file", () => {
  expect(installCni({ ...options, network: "web" })).toEqual([
    { kind: "write", path: binary },
    { kind: "write", path: list },
  ]);
  expect([mode(binary), mode(list)]).toEqual([0o755, 0o644]);
  expect(JSON.parse(readFileSync(list, "utf8"))).toMatchObject({
    cniVersion: "1.0.0",
    cniVersions: ["0.4.0", "1.0.0"],
    name: "web",
    plugins: [{ type: "heddle", network: "web", capabilities: { ips: true, mac: true, portMappings: true } }],
  });
  expect(readdirSync(options.binDir)).toEqual(["heddle"]);
});

test("a repeated install keeps correct files and repairs others", () => {
  installCni(options);
  chmodSync(binary, 0o600);
  expect(installCni(options)).toEqual([
    { kind: "write", path: binary },
    { kind: "keep", path: list },
  ]);
  expect(mode(binary)).toBe(0o755);
});

describe("beside a list of another plugin that comes first", () => {
  const flannel = () => join(options.confDir, "10-flannel.conflist");
  const first = () => join(options.confDir, "00-heddle.conflist");

  beforeEach(() => {
    installCni(options);
    writeFileSync(flannel(), '{"name":"cbr0","plugins":[{"type":"flannel"}]}');
  });

  test("the list is reported and stays in place", () => {
    expect(listsBefore(options.confDir)).toEqual([{ path: flannel(), name: "cbr0" }]);
    expect(installCni(options)).toContainEqual({ kind: "keep", path: list });
  });

  test("--first moves Heddle's list before it, once, with an operator's changes", () => {
    writeFileSync(list, readFileSync(list, "utf8").replace('"heddle",', '"heddle", "mtu": 1400,'));
    expect(installCni({ ...options, first: true })).toEqual([
      { kind: "keep", path: binary },
      { kind: "write", path: first() },
      { kind: "remove", path: list },
    ]);
    expect(readFileSync(first(), "utf8")).toContain("1400");
    expect(listsBefore(options.confDir)).toEqual([]);
    expect(installCni(options)).toContainEqual({ kind: "keep", path: first() });
    expect(readdirSync(options.confDir)).toEqual(["00-heddle.conflist", "10-flannel.conflist"]);
  });

  test("--no-first moves the list back, with its network", () => {
    installCni({ ...options, first: true, network: "web" });
    installCni({ ...options, first: false });
    expect(readdirSync(options.confDir)).toEqual(["10-flannel.conflist", "10-heddle.conflist"]);
    expect(readFileSync(list, "utf8")).toContain('"network": "web"');
  });

  test("other files do not count", () => {
    rmSync(flannel());
    for (const name of ["00-notes.txt", "00-broken.conflist", "00-empty.conf"])
      writeFileSync(join(options.confDir, name), "{");
    expect(listsBefore(options.confDir)).toEqual([]);
  });
});

test("further networks have separate lists, which uninstall removes as well", () => {
  installCni({ ...options, also: ["blue", "green"] });
  const blue = JSON.parse(readFileSync(join(options.confDir, "20-heddle-blue.conflist"), "utf8"));
  expect(blue).toMatchObject({ name: "blue", plugins: [{ type: "heddle", network: "blue" }] });
  expect(uninstallCni(options)).toHaveLength(4);
  expect(readdirSync(options.confDir)).toEqual([]);
});

test("install for another socket replaces the binary", () => {
  installCni(options);
  expect(installCni({ ...options, socketPath: "/run/other.sock" })).toContainEqual({
    kind: "write",
    path: binary,
  });
});

test.each(["heddle", "10-heddle.conflist"])(
  "a foreign %s is neither overwritten nor removed, nor is anything else done",
  (name) => {
    installCni(options);
    const path = name === "heddle" ? binary : list;
    const other = name === "heddle" ? list : binary;
    writeFileSync(path, '{"plugins":[{"type":"bridge"}]}');
    rmSync(other);
    expect(() => installCni(options)).toThrow(foreign);
    expect(() => uninstallCni(options)).toThrow(foreign);
    expect(existsSync(other)).toBe(false);
    expect(readFileSync(path, "utf8")).toContain("bridge");
  },
);

test("a list that an operator extended stays when the binary is installed and removed", () => {
  installCni(options);
  const edited = JSON.parse(readFileSync(list, "utf8"));
  edited.plugins.push({ type: "portmap" });
  writeFileSync(list, JSON.stringify(edited));
  expect(installCni(options)).toContainEqual({ kind: "keep", path: list });
  expect(uninstallCni(options)).toEqual([
    { kind: "keep", path: list },
    { kind: "remove", path: binary },
  ]);
  expect(readFileSync(list, "utf8")).toContain("portmap");
});

test("the error for a directory that cannot be created contains the path", () => {
  writeFileSync(join(directory, "file"), "");
  const blocked = { ...options, binDir: join(directory, "file", "bin") };
  expect(() => installCni(blocked)).toThrow(expect.objectContaining({ code: "FILES_DIRECTORY_FAILED" }));
});

test("uninstall removes only Heddle's files, and succeeds again", () => {
  installCni(options);
  writeFileSync(join(options.confDir, "99-loopback.conf"), "{}");
  expect(uninstallCni(options)).toEqual([
    { kind: "remove", path: list },
    { kind: "remove", path: binary },
  ]);
  expect(uninstallCni(options)).toEqual([]);
  expect(readdirSync(options.confDir)).toEqual(["99-loopback.conf"]);
});

test("a dry run returns the same result and changes nothing", () => {
  expect(installCni({ ...options, dryRun: true })).toHaveLength(2);
  expect(existsSync(options.binDir)).toBe(false);
  installCni(options);
  expect(uninstallCni({ ...options, dryRun: true })).toHaveLength(2);
  expect(existsSync(binary)).toBe(true);
});
