/**
 * Loaded with `--import` into the processes of an `AgeingLab`. It moves what libfaketime leaves alone: the uptime, the long
 * timers, the stream ids of HTTP/2, and the times of the certificates' files.
 */
import fs from "node:fs";
import http2, { type ClientHttp2Session } from "node:http2";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { isMainThread } from "node:worker_threads";

/** The content of the file that `AGE_FILE` names. All numbers only grow. */
export interface Age {
  readonly uptimeMs: number;
  readonly timersMs: number;
  /** Each increase spends three quarters of the stream ids of all open connections. */
  readonly wears: number;
}

/** Shorter timers are timeouts and heartbeats, whose events the laboratory does not speed up. */
const longTimerMs = 15 * 60_000;
const wornStreamId = 3 * 2 ** 29 + 1;

const read = () => JSON.parse(fs.readFileSync(process.env["AGE_FILE"] ?? "", "utf8")) as Age;
const { uptime } = os;
os.uptime = () => uptime() + read().uptimeMs / 1000;

/** A handle of Node, with the two fields by which its delay changes while the owner's `clearTimeout` still works. */
type Handle = NodeJS.Timeout & { _destroyed: boolean; _idleTimeout: number };

function wear(session: ClientHttp2Session): void {
  if ((session.state.nextStreamID ?? wornStreamId) < wornStreamId)
    (session as ClientHttp2Session & { setNextStreamID(id: number): void }).setNextStreamID(wornStreamId);
}

function age(): void {
  const { setTimeout } = globalThis;
  const { connect } = http2;
  const dueAtMs = new Map<Handle, number>();
  const sessions = new Set<ClientHttp2Session>();
  const setAgeing = (callback: () => void, delayMs = 0, ...rest: []) => {
    const timer = setTimeout(callback, delayMs, ...rest);
    if (delayMs >= longTimerMs) dueAtMs.set(timer as Handle, performance.now() + delayMs);
    return timer;
  };
  Object.assign(globalThis, { setTimeout: setAgeing });
  http2.connect = ((...words: Parameters<typeof connect>) => {
    const session = connect(...words);
    sessions.add(session.once("close", () => sessions.delete(session)));
    return session;
  }) as typeof connect;
  let before = read();
  setInterval(() => {
    const now = read();
    const passedMs = now.timersMs - before.timersMs;
    for (const [timer, atMs] of dueAtMs) {
      if (timer._destroyed) dueAtMs.delete(timer);
      else if (passedMs > 0) {
        dueAtMs.set(timer, atMs - passedMs);
        timer._idleTimeout = Math.max(1, Math.round(atMs - passedMs - performance.now()));
        timer.refresh();
      }
    }
    if (now.wears > before.wears) for (const session of sessions) wear(session);
    before = now;
  }, 200).unref();
}

/** The kernel dates files by the real clock, and `heddle doctor` compares that date with the certificate's. */
function dateCertificates(): void {
  const dated = (path: fs.PathLike) => {
    if (String(path).includes("/identity/")) fs.utimesSync(path, new Date(), new Date());
    return path;
  };
  const { renameSync } = fs;
  const { rename } = fs.promises;
  fs.renameSync = (from, to) => renameSync(dated(from), to);
  fs.promises.rename = async (from, to) => rename(dated(from), to);
}

if (isMainThread && ["up", "agent", "server"].includes(process.argv[2] ?? "")) {
  age();
  dateCertificates();
}
syncBuiltinESMExports();
