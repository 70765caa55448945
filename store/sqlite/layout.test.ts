import { copyFileSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterEach, beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { unpackRelease } from "../../test/fixtures/releases.ts";
import { run, tryRun } from "../../test/lab/command.ts";
import { requireSandbox } from "../../test/world.ts";
import { Database } from "./database.ts";

const count = 4000;
const valueBytes = 1024;
let directory: string;
let path: string;

beforeEach(() => {
  requireSandbox();
  directory = testDirectory();
  run(["mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", directory]);
  path = join(directory, "store.sqlite");
});
afterEach(() => {
  run(["umount", directory]);
});

const options = () => ({ path, fileBytesMax: 2 ** 30, newId: "id", isEarlierCopy: false });
const openAndClose = () => Database.open(options()).close();
const overhead = () => statSync(path).size / (count * valueBytes);

function query(...statements: readonly string[]): string {
  const db = new DatabaseSync(path);
  const rows = statements.map((statement) => db.prepare(statement).all());
  db.close();
  return JSON.stringify(rows);
}

function addValues(): void {
  query(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})
    INSERT INTO items SELECT 'kv/' || i, randomblob(${valueBytes}), 1, 1, 1, NULL FROM n`);
}

function contents(): string {
  const items =
    "SELECT key, hex(value), create_revision, mod_revision, version, lease FROM items ORDER BY key";
  return query(items, "SELECT * FROM store", "SELECT * FROM leases", "PRAGMA user_version");
}

function writeEarlierFile(): string {
  copyFileSync(join(unpackRelease("0.1.0", testDirectory()).directory, "n1/store.sqlite"), path);
  addValues();
  expect(overhead()).toBeGreaterThan(4);
  return contents();
}

test("values of 1 KB take less than 1.5 times their size", () => {
  openAndClose();
  addValues();
  expect(overhead()).toBeLessThan(1.5);
});

test("a file of an earlier release shrinks, and keeps its contents and its schema version", () => {
  const before = writeEarlierFile();
  openAndClose();
  expect(overhead()).toBeLessThan(1.5);
  expect(contents() === before).toBe(true);
});

test("a file opens unconverted while the disk has no room for a copy", () => {
  const before = writeEarlierFile();
  const { bavail, bsize } = statfsSync(directory);
  writeFileSync(join(directory, "ballast"), new Uint8Array(bavail * bsize - 2 ** 20));
  openAndClose();
  expect(overhead()).toBeGreaterThan(4);
  expect(contents() === before).toBe(true);
});

test.each(["INSERT INTO", "DROP TABLE", "VACUUM", "wal_checkpoint"])(
  "a conversion that is killed before %s loses nothing, and the next start completes it",
  (step) => {
    const before = writeEarlierFile();
    const script = `
      import { DatabaseSync } from "node:sqlite";
      import { Database } from ${JSON.stringify(join(import.meta.dirname, "database.ts"))};
      const { exec } = DatabaseSync.prototype;
      DatabaseSync.prototype.exec = function (text) {
        for (const statement of text.split(";")) {
          if (statement.includes("${step}")) process.kill(process.pid, "SIGKILL");
          exec.call(this, statement);
        }
      };
      Database.open(${JSON.stringify(options())});`;
    expect(tryRun([process.execPath, "--input-type=module", "-e", script]).status).toBe(128);
    openAndClose();
    expect(overhead()).toBeLessThan(1.5);
    expect(contents() === before).toBe(true);
  },
);
