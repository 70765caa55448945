/** `heddle peer add | file | update | ls | rm`. A private key is created or read here, and never sent. */
import { writeFileSync } from "node:fs";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { printableJson, printableLines, readText } from "../../base/files/index.ts";
import { ago, shellWord, someOf } from "../../base/text/index.ts";
import {
  type Confirmed,
  type PeerChange,
  type PeerDns,
  type PeerRoutes,
  printPeerFile,
  type ShownPeer,
} from "../../features/index.ts";
import { newKeyPair, publicKeyOf } from "../../overlay/index.ts";
import { isWireguardKey } from "../../registry/index.ts";
import { connect } from "../connection.ts";
import { keyValues } from "../key-values.ts";
import { duration, type RemoteOptions, valueOrFile } from "../options.ts";
import { keepPrivate, print } from "../print.ts";
import { table } from "../table.ts";

interface FileOptions extends RemoteOptions {
  readonly dns: PeerDns;
  readonly routes?: PeerRoutes;
  readonly qr?: boolean;
  readonly privateKeyFile?: string;
}

interface SettingOptions extends RemoteOptions {
  readonly label?: readonly string[];
  readonly removeLabel?: readonly string[];
  readonly endpoint?: string;
  readonly expires?: string;
}

interface AddOptions extends FileOptions, SettingOptions {
  readonly network: string;
  readonly via?: string;
  readonly ipv6: boolean;
  readonly publicKey?: string;
}

const peers = "/v1/heddle/peers";
const expiryMaxMs = 100 * 365 * 24 * 3_600_000;

export async function add(name: string, options: AddOptions): Promise<void> {
  const { network, via, routes, ipv6, publicKey: own } = options;
  checkFileOptions(options, own === undefined, "omit --public-key");
  const { publicKey, privateKey } =
    own === undefined ? newKeyPair() : { publicKey: valueOrFile("--public-key", own), privateKey: undefined };
  const { expires, ...settings } = settingsOf(options);
  const spec = {
    name,
    network,
    publicKey,
    ...settings,
    ...(expires && { expires }),
    ...(via !== undefined && { via }),
    ...(routes && { routes }),
    ...(!ipv6 && { ipv6 }),
  };
  const peer = await connect(options).json<Confirmed<ShownPeer>>("POST", peers, spec);
  const { addresses, endpoint } = peer.file;
  const advice = [
    `added peer ${name} with ${addresses.join(" and ")}; it connects to ${endpoint} (UDP) on gateway ${peer.via}`,
    ...(privateKey === undefined ? [] : ["Heddle keeps no copy of its private key."]),
    ...(peer.sharesName
      ? [`A container of ${network} is also called ${name}, so DNS now answers with both.`]
      : []),
  ];
  await printFile(peer, options, privateKey, advice).catch(async (error: unknown) => {
    // Nobody has its key.
    if (privateKey !== undefined) await connect(options).send("DELETE", pathOf(name));
    throw error;
  });
}

export async function file(name: string, options: FileOptions): Promise<void> {
  const privateKey =
    options.privateKeyFile === undefined ? undefined : readPrivateKey(options.privateKeyFile);
  checkFileOptions(options, privateKey !== undefined, "give --private-key-file");
  const api = connect(options);
  if (privateKey !== undefined) {
    const { publicKey } = await api.json<ShownPeer>("PUT", pathOf(name), {});
    if (publicKey !== publicKeyOf(privateKey))
      throw usage(
        `read ${options.privateKeyFile}: this is not the private key of peer ${name}; name another file`,
      );
  }
  const { routes } = options;
  const change: PeerChange = { issuesFile: true, ...(routes && { routes }) };
  await printFile(await api.json<ShownPeer>("PUT", pathOf(name), change), options, privateKey, []);
}

export async function update(name: string, options: SettingOptions): Promise<void> {
  const change = settingsOf(options);
  if (Object.keys(change).length === 0)
    throw usage(`update peer ${JSON.stringify(name)}: nothing would change; give an option, such as --label`);
  const peer = await connect(options).json<Confirmed<ShownPeer>>("PUT", pathOf(name), change);
  const advice = change.endpoint ? `; print its new file with \`heddle peer file ${shellWord(name)}\`` : "";
  print(options, peer, () => `updated peer ${name}${advice}`);
  failUnconfirmed(peer, "it keeps the previous settings until then");
}

export async function remove(name: string, options: RemoteOptions): Promise<void> {
  const removed = await connect(options).json<Confirmed<{ via: string }>>("DELETE", pathOf(name));
  print(options, removed, () => `removed peer ${name}`);
  failUnconfirmed(removed, "the peer may stay connected until then");
}

export async function list(options: RemoteOptions): Promise<void> {
  const found = await connect(options).json<readonly ShownPeer[]>("GET", peers);
  const rows = found.map(
    ({ name, network, file: { addresses }, via, state, expires, labels = {}, ...peer }) => [
      name,
      network,
      addresses.join(" "),
      via,
      state,
      peer.lastHandshakeMs === undefined ? "-" : ago(Math.max(0, Date.now() - peer.lastHandshakeMs)),
      expires?.replace(/\.\d+Z$/, "Z") ?? "never",
      peer.outdated === undefined ? "current" : "outdated",
      Object.entries(labels)
        .map(([key, value]) => `${key}=${value}`)
        .join(" "),
    ],
  );
  const head = ["NAME", "NETWORK", "ADDRESS", "GATEWAY", "STATE", "HANDSHAKE", "EXPIRES", "FILE", "LABELS"];
  const outdated = [...Map.groupBy(found, (peer) => peer.outdated)].flatMap(([why, some]) =>
    why === undefined
      ? []
      : `${someOf(some.map(({ name }) => name))}: ${why}; print a new file with \`heddle peer file NAME\``,
  );
  const notes = new Set([...found.flatMap(({ problem }) => problem ?? []), ...outdated]);
  print(options, found, () => [table(head, rows), ...(notes.size > 0 ? ["", ...notes] : [])].join("\n"));
}

function settingsOf({ label, removeLabel = [], endpoint, expires }: SettingOptions): PeerChange {
  const labels = {
    ...Object.fromEntries(removeLabel.map((key) => [key, null])),
    ...keyValues("--label", label),
  };
  return {
    ...(Object.keys(labels).length > 0 && { labels }),
    ...(endpoint !== undefined && { endpoint }),
    ...(expires !== undefined && { expires: expires === "never" ? null : endsAt(expires) }),
  };
}

/** The server checks a date. */
function endsAt(text: string): string {
  if (/^\d{4}-/.test(text)) return text;
  const ms = duration("--expires", text);
  if (ms > expiryMaxMs)
    throw usage(`read --expires ${text}: that is more than 100 years; omit it, or give \`never\``);
  return new Date(Date.now() + ms).toISOString();
}

/** Runs before the request, because the private key of a peer that was added cannot be printed again. */
function checkFileOptions({ qr, json, dns }: FileOptions, hasPrivateKey: boolean, fix: string): void {
  if (!qr) return;
  if (json) throw usage("print a QR code: it cannot be JSON; give --qr or --json");
  if (dns === "resolved")
    throw usage("print a QR code: the apps refuse --dns resolved; give --dns all or none");
  if (!hasPrivateKey) throw usage(`print a QR code: the apps need the private key in it; ${fix}`);
}

/** The file alone goes to standard output, so that `> FILE` saves it. */
async function printFile(
  peer: Confirmed<ShownPeer>,
  options: FileOptions,
  privateKey: string | undefined,
  advice: readonly string[],
): Promise<void> {
  const text = printPeerFile(peer.file, options.dns, privateKey);
  if (privateKey !== undefined) keepPrivate();
  const plain = options.json ? printableJson({ ...peer, text: `${text}\n` }) : printableLines(text);
  write(options.qr ? await qrCode(text.replace(/^#.*\n/gm, "")) : `${plain}\n`);
  const notes = [
    ...advice,
    ...(privateKey === undefined
      ? ["Replace YOUR_PRIVATE_KEY in the file with the peer's private key."]
      : []),
    ...(peer.file.routes === "own" && !options.routes
      ? [
          `The file lists only network ${peer.network} and its present service addresses, so that it runs beside the file of another network; \`heddle peer file ${shellWord(peer.name)} --routes all\` also covers later ones.`,
        ]
      : []),
    ...(options.dns !== "none" && !peer.file.dns
      ? ["The file names no DNS server, because that needs an IPv4 pool."]
      : []),
    ...(peer.unconfirmed === undefined
      ? []
      : [`The gateway does not serve the peer yet: ${peer.unconfirmed}`]),
  ];
  if (!options.json && notes.length > 0) process.stderr.write(`\n${printableLines(notes.join("\n"))}\n`);
}

/** Not through the stream, whose errors end the process. */
function write(text: string): void {
  try {
    writeFileSync(process.stdout.fd, text);
  } catch (cause) {
    throw new FabricError(
      "FILES_WRITE_FAILED",
      `print the file: ${messageOf(cause)}; choose another output`,
      { cause },
    );
  }
}

/** Blocks are the light modules. A terminal gets its colours too, because a light theme would invert the code. */
async function qrCode(text: string): Promise<string> {
  const { renderUnicodeCompact } = await import("uqr");
  const lines = renderUnicodeCompact(text, { border: 4 }).split("\n");
  return lines.map((line) => (process.stdout.isTTY ? `\x1b[97;40m${line}\x1b[0m\n` : `${line}\n`)).join("");
}

/** The file holds the key alone, or is a peer's file. */
function readPrivateKey(path: string): string {
  const text = readText("--private-key-file", path);
  const key = /^\s*PrivateKey\s*=\s*(\S+)/im.exec(text)?.[1] ?? text.trim();
  if (isWireguardKey(key)) return key;
  throw usage(`read ${path}: it has no private key; if this is also the output, write to another file`);
}

function failUnconfirmed({ via, unconfirmed }: Confirmed<{ readonly via: string }>, effect: string): void {
  if (unconfirmed === undefined) return;
  const text = `heddle: gateway ${via} gets the change when it reaches a server, and ${effect}: ${unconfirmed}`;
  process.stderr.write(`${printableLines(text)}\n`);
  process.exitCode = 1;
}

function pathOf(name: string): string {
  return `${peers}/${encodeURIComponent(name)}`;
}

function usage(message: string): FabricError {
  return new FabricError("CLI_USAGE", message);
}
