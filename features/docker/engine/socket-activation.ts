/**
 * Tells whether a connection to an engine's socket would make systemd start the engine. An operator stops Docker to copy
 * its volumes, and a request that waits in `docker.socket` starts it again, with every container that restarts always.
 *
 * systemd keeps the listening socket at all times, and the engine has a copy of it exactly while it serves. The engine
 * closes that copy before it stops its containers. Source: proc(5), sd_listen_fds(3).
 *
 * Cost: a stat and a readlink per request. While the engine is stopped, one read per process of the host.
 */
import { readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from "node:fs";

/** Returns a function that is true while only systemd listens at the path. */
export function watchActivation(socketPath: string): () => boolean {
  /** The file at the path, and systemd's socket behind it. */
  let known: { readonly file: string; readonly socket: string | undefined } | undefined;
  let served: string | undefined;
  return () => {
    const file = attempt(() => statSync(socketPath, { throwIfNoEntry: false }));
    if (!file) return false;
    const id = `${file.ino} ${file.ctimeMs}`;
    if (known?.file !== id) known = { file: id, socket: socketOfSystemd(socketPath) };
    const { socket } = known;
    if (!socket || (served && targetOf(served) === socket)) return false;
    const services = childrenOfSystemd();
    served = services
      .flatMap(({ pid }) => (isActivated(pid) ? descriptorsOf(pid) : []))
      .find((each) => targetOf(each) === socket);
    // podman's service is meant to start on request, and starts no container. Each running one has a `conmon`.
    const isPodmanInUse = () =>
      /podman/.test(realPath(socketPath)) && services.some(({ name }) => name === "conmon");
    return !served && !isPodmanInUse();
  };
}

/** Returns undefined unless systemd has every socket that listens at the path. */
function socketOfSystemd(path: string): string | undefined {
  if (read("/proc/1/comm") !== "systemd\n") return undefined;
  const real = realPath(path);
  const sockets = [...read("/proc/1/net/unix").matchAll(/ 00010000 \w+ \w+ +(\d+) (\/.*)/g)]
    .filter(([, , bound = ""]) => realPath(bound) === real)
    .map(([, inode]) => `socket:[${inode}]`);
  const held = descriptorsOf("1").map(targetOf);
  return sockets.every((socket) => held.includes(socket)) ? sockets[0] : undefined;
}

function childrenOfSystemd(): readonly { readonly pid: string; readonly name: string }[] {
  return readdirSync("/proc").flatMap((pid) => {
    const [, name] = (/^\d+$/.test(pid) && /^\d+ \((.*)\) \S 1 /.exec(read(`/proc/${pid}/stat`))) || [];
    return name === undefined ? [] : { pid, name };
  });
}

function isActivated(pid: string): boolean {
  return read(`/proc/${pid}/environ`).includes("LISTEN_FDS=");
}

function descriptorsOf(pid: string): readonly string[] {
  return attempt(() => readdirSync(`/proc/${pid}/fd`))?.map((fd) => `/proc/${pid}/fd/${fd}`) ?? [];
}

const targetOf = (link: string) => attempt(() => readlinkSync(link));
const realPath = (path: string) => attempt(() => realpathSync(path)) ?? path;
const read = (path: string) => attempt(() => readFileSync(path, "latin1")) ?? "";

/** A process may end at any moment. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
