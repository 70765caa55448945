/** Every command has a help text, and refuses an option that it does not know. */
import { afterAll, expect, test } from "vitest";
import { heddleCommand } from "../lab/heddle.ts";
import { Lab } from "../lab/lab.ts";

const commands = [
  "up",
  "server",
  "agent",
  "down",
  "status",
  "network create",
  "network update",
  "network ls",
  "network show",
  "network rm",
  "ipam show",
  "ipam who",
  "policy apply",
  "policy ls",
  "policy rm",
  "node ls",
  "node show",
  "node leave",
  "node forget",
  "node revoke",
  "ca show",
  "ca status",
  "ca rotate",
  "ca reset",
  "token create",
  "token ls",
  "token rm",
  "kv get",
  "kv put",
  "kv ls",
  "kv rm",
  "kv export",
  "kv import",
  "service ls",
  "render",
  "service register",
  "service deregister",
  "service maintenance",
  "node maintenance",
  "event fire",
  "event ls",
  "watch",
  "lock",
  "acl bootstrap",
  "acl token create",
  "acl token ls",
  "acl policy create",
  "acl policy ls",
  "dns",
  "trace",
  "cni install",
  "cni uninstall",
].map((command) => command.split(" "));

const lab = new Lab();
const host = lab.addHost("h1", 1);
afterAll(() => lab.dispose());

test("each command has help, and refuses an unknown option with a message and status 2", async () => {
  // One command at a time: all at once would starve the test file that runs beside this one.
  for (const command of commands) {
    const [help, wrong] = await Promise.all([
      host.runAsync(heddleCommand(...command, "--help")),
      host.runAsync(host.heddle(...command, "--nonsense")),
    ]);
    expect({ command, status: help.status, text: help.stdout }).toMatchObject({
      command,
      status: 0,
      text: expect.stringContaining(`Usage: heddle ${command.join(" ")}`),
    });
    expect({ command, status: wrong.status, text: wrong.stderr }).toMatchObject({
      command,
      status: 2,
      text: expect.stringContaining(`heddle: cannot run \`heddle ${command.join(" ")}\`: `),
    });
  }
});
