/**
 * The managed plugin by which Swarm uses the driver, because Swarm refuses legacy plugins (moby, `validatePluginDriver`).
 *
 * Its program relays nothing. In the place of its socket it creates a symbolic link to the driver's, which the engine follows
 * outside of the plugin's container, and then waits for its end. So the plugin needs no mount, no network and no update, and
 * the engine repeats its calls while the agent restarts, as it does for the legacy plugin.
 *
 * Source: https://docs.docker.com/engine/extend/config/
 */
import { packTar } from "modern-tar";
import { assemble } from "../../cni/shim/elf.ts";
import type { Instruction } from "../../cni/shim/instruction.ts";
import { call, label } from "../../cni/shim/phrase.ts";
import { architectureOf } from "../../cni/shim/shim.ts";
import { driverName } from "./docker-driver.ts";

const socket = "swarm.sock";
const program = "link-socket";
const sigterm = 15;
const sigBlock = 0;
const signalSetBytes = 8;

/** Returns the body of `POST /plugins/create`. @throws CNI_SHIM_UNSUPPORTED for an unknown architecture */
export function swarmPluginArchive(): Promise<Uint8Array> {
  const config = Buffer.from(
    JSON.stringify({
      description: "Lets Swarm's services use the networks of Heddle",
      entrypoint: [`/${program}`],
      interface: { socket, types: ["docker.networkdriver/1.0"] },
    }),
  );
  const binary = linkingProgram();
  return packTar([
    { header: { name: "config.json", size: config.length, mode: 0o644 }, body: config },
    { header: { name: "rootfs/", type: "directory", size: 0, mode: 0o755 } },
    { header: { name: `rootfs/${program}`, size: binary.length, mode: 0o755 }, body: binary },
  ]);
}

/** The first process of a container receives only the signals that it handles or blocks: pid_namespaces(7). */
function linkingProgram(): Uint8Array {
  const code: Instruction[] = [
    { op: "set", to: "arg0", value: sigBlock },
    { op: "address", to: "arg1", of: "signals" },
    { op: "set", to: "arg2", value: 0 },
    { op: "set", to: "arg3", value: signalSetBytes },
    { op: "syscall", name: "rt_sigprocmask" },
    // A link that exists already is the same one. An absolute path needs no directory descriptor.
    { op: "address", to: "arg0", of: "target" },
    { op: "set", to: "arg1", value: 0 },
    { op: "address", to: "arg2", of: "link" },
    { op: "syscall", name: "symlinkat" },
    label("wait"),
    { op: "address", to: "arg0", of: "signals" },
    { op: "set", to: "arg1", value: 0 },
    { op: "set", to: "arg2", value: 0 },
    { op: "set", to: "arg3", value: signalSetBytes },
    ...call("rt_sigtimedwait", "wait"),
    { op: "set", to: "arg0", value: 0 },
    { op: "syscall", name: "exit_group" },
  ];
  const signals = Buffer.alloc(signalSetBytes);
  signals.writeUInt32LE(1 << (sigterm - 1));
  const constants = {
    signals,
    // On the host, the plugin's directory is below the one that has the driver's socket.
    target: Buffer.from(`../${driverName}.sock\0`),
    link: Buffer.from(`/run/docker/plugins/${socket}\0`),
  };
  const memory = { start: "memory", end: "memory end", bytes: signalSetBytes };
  return assemble({ code, constants, memory }, architectureOf(process.arch));
}
