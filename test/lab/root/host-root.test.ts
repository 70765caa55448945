import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { Lab } from "../lab.ts";

describe("a laboratory host with a root folder of its own", () => {
  const lab = new Lab();
  afterAll(() => lab.dispose());
  const own = lab.addHost("own", 1, { root: true });
  const plain = lab.addHost("plain", 1);

  test("has programs that this machine lacks", () => {
    const find = ["sh", "-c", "command -v ufw"];
    expect(own.run(find)).toContain("/ufw");
    expect(plain.tryRun(find).status).not.toBe(0);
  });

  test("has its own name, /etc and /run, and keeps what it writes to itself", () => {
    expect(own.run(["hostname"])).toBe("own\n");
    own.run(["sh", "-ec", "echo here > /etc/heddle-test; mkdir /run/heddle"]);
    expect(existsSync("/etc/heddle-test")).toBe(false);
    expect(existsSync("/run/heddle")).toBe(false);
  });

  test("shares temporary files and the names of containers with the test", () => {
    writeFileSync(join(lab.directory, "note"), "hello");
    expect(own.run(["cat", join(lab.directory, "note")])).toBe("hello");
    const container = own.addContainer("c1");
    expect(own.run(["nsenter", `--net=${container.netns}`, "ip", "-br", "link"])).toMatch(/^lo /);
  });

  test("reaches the other hosts of its segment", () => {
    expect(own.run(["ping", "-c1", "-W2", plain.address])).toContain("1 received");
  });
});
