/** The files and the check of BIRD's configuration, by BIRD itself. */
import { createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { systemClock } from "../base/clock/index.ts";
import { testDirectory } from "../test/fixtures/directory.ts";
import { tryRun } from "../test/lab/command.ts";
import { BirdProcess } from "./bird-process.ts";

let directory: string;
beforeEach(() => {
  directory = testDirectory();
});

const valid = "router id 10.1.0.2;\nprotocol device { }\n";

test("a configuration that BIRD refuses never replaces the previous one", async () => {
  const bird = new BirdProcess(directory, systemClock);
  await bird.replaceConfiguration(valid);
  await expect(bird.replaceConfiguration("protocol bgp { nonsense; }")).rejects.toMatchObject({
    code: "BGP_CONFIGURATION_INVALID",
    message: expect.stringContaining("syntax error"),
  });
  expect(bird.configuration()).toBe(valid);
  expect(tryRun(["stat", "-c", "%a", join(directory, "bird.conf")]).stdout.trim()).toBe("600");
});

test("connect() finds no BIRD if it ends with the connection still pending", async () => {
  const listener = createServer();
  await new Promise<void>((resolve) => listener.listen(join(directory, "bird.ctl"), resolve));
  const pending = new BirdProcess(directory, systemClock).connect();
  listener.close();
  expect(await pending).toBeUndefined();
});

test("a missing BIRD is named with its package", async () => {
  const bird = new BirdProcess(directory, systemClock, "bird-is-missing");
  await expect(bird.replaceConfiguration(valid)).rejects.toMatchObject({
    code: "BGP_BIRD_MISSING",
    message: expect.stringContaining("apt install bird2"),
  });
  expect(bird.wasStarted).toBe(false);
});
