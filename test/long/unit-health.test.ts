/** The common ending sees the faults of a unit, although systemd restarts it and the machine boots again. */
import { afterAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { PackagedHosts } from "../lab/packaged-hosts.ts";

const hosts = new PackagedHosts();
afterAll(() => hosts.dispose());

/** Runs the script /srv/planted.js at SIGUSR2. */
const trigger =
  'process.on("SIGUSR2", () => eval(require("node:fs").readFileSync("/srv/planted.js", "utf8")));';

test("each kind of fault in a unit fails the ending, and a restart and a power cut do not", async () => {
  const machine = await hosts.add("m1");
  machine.write("srv/trigger.cjs", trigger);
  machine.sh(`systemctl set-environment "$(systemctl show-environment | grep ^NODE_OPTIONS=) --require=/srv/trigger.cjs"
    systemctl start heddle-server; systemctl restart heddle-server`);
  const plant = (script: string) => {
    machine.write("srv/planted.js", script);
    machine.sh("systemctl kill --kill-who=main --signal=USR2 heddle-server");
  };
  const restarted = (count: number) =>
    waitFor(
      "the restart",
      () =>
        machine.property("heddle-server", "NRestarts") === `${count}` &&
        machine.property("heddle-server", "ActiveState") === "active",
    );
  plant('throw new Error("a planted error")');
  await restarted(1);
  plant('process.kill(process.pid, "SIGKILL")');
  await restarted(2);
  plant(`for (let count = 0; count < 40; count++) require("node:fs").openSync("/srv/planted.js");
    const main = process.mainModule.filename;
    delete require.cache[main];
    process.argv.splice(2, 99, "version");
    require(main);`);
  await waitFor("the second loader", () =>
    machine.sh("journalctl -u heddle-server").includes("loaded twice"),
  );
  await machine.cutPower();
  await hosts.powerOn(machine);

  const { message } = await hosts.dispose().then(
    () => new Error("healthy"),
    (error: Error) => error,
  );
  expect([...new Set(message.match(/(?<=^ {2})[a-z][^:,]*/gm))].toSorted()).toEqual([
    "ended by SIGKILL",
    expect.stringMatching(/^ended with status \d+$/),
    "had an uncaught error",
    "leaked 24 descriptors",
    "loaded a module twice",
  ]);
});
