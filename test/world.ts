/**
 * The sandbox of all tests that send packets: a network namespace without an uplink, with its own mounts and process
 * ids. It ends with the process that created it, also after SIGKILL, and so do all processes and namespaces in it:
 * `setpriv --pdeathsig` ties unshare to that process, `unshare --kill-child` ties the first process inside to
 * unshare, and the kernel ends the others with the first one.
 *
 *   node test/world.ts COMMAND [ARGUMENT…]      runs a command in a new sandbox and exits with its status
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { constants } from "node:os";
import { withSandboxGroup } from "./lab/control-groups.ts";

const marker = "HEDDLE_TEST_WORLD";

/** Returns true in a process inside a sandbox. */
export function insideSandbox(): boolean {
  return process.env[marker] === "1";
}

/** Fails outside a sandbox. Tests that change kernel state call it, so that they never change the host. */
export function requireSandbox(): void {
  if (!insideSandbox()) {
    throw new Error("this test changes kernel state: it needs a sandbox; run it with `npm test -- PATH`");
  }
}

/** Runs the command in a new sandbox. Returns its exit status, or 128 + n if signal n ended it. */
export function runInSandbox(command: readonly string[]): number {
  if (process.getuid?.() !== 0)
    throw new Error("create a sandbox: network namespaces need root; run this as root");
  const flags = [
    "--net",
    "--mount",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount-proc",
    "--propagation",
    "private",
  ];
  const inside = [process.execPath, import.meta.filename, "--inside", ...command];
  // Every start of Node would parse these certificates, although the sandbox reaches no server that needs them.
  return withSandboxGroup((env) =>
    run("setpriv", ["--pdeathsig", "KILL", "unshare", ...flags, ...inside], {
      ...env,
      NODE_EXTRA_CA_CERTS: undefined,
    }),
  );
}

/** Prepares the sandbox: loopback, a private /run for names of namespaces and sockets, and a private /sys. */
function settle(): void {
  for (const path of ["/run/netns", "/run/wireguard"]) mkdirSync(path, { recursive: true });
  const steps = [
    ["mount", "-t", "tmpfs", "tmpfs", "/run/netns"],
    ["mount", "-t", "sysfs", "sysfs", "/sys"],
    ["ip", "link", "set", "lo", "up"],
  ];
  for (const path of ["/run/heddle", "/run/docker", "/run/wireguard"])
    if (existsSync(path)) steps.push(["mount", "-t", "tmpfs", "tmpfs", path]);
  for (const [program = "", ...rest] of steps) {
    const result = spawnSync(program, rest, { encoding: "utf8" });
    if (result.status !== 0)
      throw new Error(
        `create a sandbox: ${program} ${rest.join(" ")}: ${result.stderr || result.error?.message}`,
      );
  }
}

function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): number {
  const result = spawnSync(program, args, {
    stdio: "inherit",
    // A first-level bash whose input is a socket runs the user's ~/.bashrc, also where rpm starts it.
    env: { ...process.env, ...env, SHLVL: "1", [marker]: "1" },
  });
  if (result.error) throw result.error;
  if (result.signal) return 128 + constants.signals[result.signal];
  return result.status ?? 1;
}

if (import.meta.main) {
  const [first = "", ...rest] = process.argv.slice(2);
  if (first === "--inside") {
    settle();
    const [program = "sh", ...args] = rest;
    process.exitCode = run(program, args);
  } else {
    process.exitCode = runInSandbox([first, ...rest]);
  }
}
