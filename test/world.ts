/**
 * The sandbox of all tests that send packets: a network namespace without an uplink, with its own mounts and process
 * ids. It ends with the process that created it, also after SIGKILL, and so do all processes and namespaces in it:
 * `setpriv --pdeathsig` ties unshare to that process, `unshare --kill-child` ties the first process inside to
 * unshare, and the kernel ends the others with the first one.
 *
 *   node test/world.ts COMMAND [ARGUMENT…]      runs a command in a new sandbox and exits with its status
 */
import { spawnSync } from "node:child_process";
import { constants } from "node:os";
import { checkCapabilities } from "../kernel/capabilities.ts";
import { withSandboxGroup } from "./lab/control-groups.ts";

const marker = "HEDDLE_TEST_WORLD";
/** The settings and data of a Heddle or a container runtime that is installed on this machine. */
const hiddenFolders = [
  "/etc/heddle",
  "/etc/docker",
  "/etc/cni",
  "/var/lib/heddle",
  "/var/lib/heddle-backup",
  "/var/lib/cni",
  "/usr/lib/heddle",
  "/opt/cni",
];

/**
 * A script for new network and mount namespaces. It brings up loopback, and mounts an empty /run, so that no program finds the
 * machine's sockets or leaves a file for a later one. Only the target of /etc/resolv.conf is copied, if it is there.
 * From Linux 6.1 on, the namespaces below get their own tables of TCP sockets, of the size that a host with 4 GB has. To list the
 * sockets of a namespace, the kernel would otherwise walk the table of the whole machine.
 */
export const settleNamespaces = `
ip link set lo up
table=/proc/sys/net/ipv4/tcp_child_ehash_entries
[ ! -w $table ] || echo 32768 >$table
conf=$(readlink -m /etc/resolv.conf)
case $conf in /run/*) servers=$(cat "$conf" 2>/dev/null || true) ;; esac
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/netns /run/wireguard /run/lock /run/home
mount -t tmpfs tmpfs /run/netns
case $conf in /run/*) mkdir -p "$(dirname "$conf")"; echo "$servers" >"$conf" ;; esac`;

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

/** Fails unless this process may create a sandbox. Commands call it before they install or build anything. */
export function checkSandboxPrivileges(): void {
  checkCapabilities("create network namespaces", "`npm run test:unit` runs the unit tests");
  if (process.getuid?.() !== 0) throw new Error("create a sandbox: its mounts need root; run this as root");
}

/** Runs the command in a new sandbox. Returns its exit status, or 128 + n if signal n ended it. */
export function runInSandbox(command: readonly string[]): number {
  checkSandboxPrivileges();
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

/** Prepares the sandbox: loopback, its own /run and /sys, and empty `hiddenFolders`. */
function settle(): void {
  const script = `${settleNamespaces}
mount -t sysfs sysfs /sys
for folder; do [ ! -d "$folder" ] || mount -t tmpfs -o mode=755 hidden "$folder"; done`;
  const { status, stderr, error } = spawnSync("sh", ["-ec", script, "sh", ...hiddenFolders], {
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`create a sandbox: ${stderr || error?.message}`);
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
