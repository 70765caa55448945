/**
 * The node's WireGuard key. The private key never leaves the node; the agent publishes the public key in its hello.
 *
 * A device has one key. During a rotation it keeps the previous one until the fabric view shows the new one, which is when
 * the other nodes learn it too. Both are on disk meanwhile, so the agent can be killed at any step.
 */
import { createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { writeWhole } from "../../base/files/index.ts";
import { isWireguardKey } from "../../registry/index.ts";

export interface KeyPair {
  readonly privateKey: string;
  readonly publicKey: string;
}

interface KeyFile {
  /** A clone of the machine gets another node id, and must not share the key. */
  readonly nodeId: string;
  readonly createdAtMs: number;
  readonly current: KeyPair;
  readonly previous?: KeyPair;
}

export function keyPath(dataDir: string): string {
  return join(dataDir, "wireguard.json");
}

export function newKeyPair(): KeyPair {
  const { privateKey, publicKey } = generateKeyPairSync("x25519", {
    privateKeyEncoding: { type: "pkcs8", format: "der" },
    publicKeyEncoding: { type: "spki", format: "der" },
  });
  // Both encodings end with the raw key (RFC 8410). Devices return it clamped (RFC 7748 section 5).
  const secret = privateKey.subarray(-32);
  secret.writeUInt8(secret.readUInt8(0) & 248, 0);
  secret.writeUInt8((secret.readUInt8(31) & 127) | 64, 31);
  return { privateKey: secret.toString("base64"), publicKey: publicKey.subarray(-32).toString("base64") };
}

export function publicKeyOf(privateKey: string): string {
  // The raw key follows a fixed prefix (RFC 8410 section 10.3).
  const der = Buffer.concat([
    Buffer.from("302e020100300506032b656e04220420", "hex"),
    Buffer.from(privateKey, "base64"),
  ]);
  const key = createPublicKey(createPrivateKey({ key: der, format: "der", type: "pkcs8" }));
  return key.export({ type: "spki", format: "der" }).subarray(-32).toString("base64");
}

export class NodeKey {
  readonly #path: string;
  #file: KeyFile;
  #isSaved: boolean;

  /** Replaces a missing or damaged key with a new one, which `settle` saves. */
  constructor(dataDir: string, nodeId: string, nowMs: number) {
    this.#path = keyPath(dataDir);
    const saved = readKeyFile(this.#path, nodeId);
    this.#isSaved = saved !== undefined;
    this.#file = saved ?? { nodeId, createdAtMs: nowMs, current: newKeyPair() };
  }

  /** The key to publish. */
  get publicKey(): string {
    return this.#file.current.publicKey;
  }

  get createdAtMs(): number {
    return this.#file.createdAtMs;
  }

  /** Returns the key for the device, given the public key that other nodes know. */
  privateKeyFor(published: string | undefined): string {
    const { current, previous } = this.#file;
    return (previous && previous.publicKey === published ? previous : current).privateKey;
  }

  /** Saves a new key, and deletes the previous one once it is no longer published. @throws FILES_WRITE_FAILED */
  settle(published: string | undefined): void {
    const { previous, ...rest } = this.#file;
    if (!this.#isSaved || (previous && published === this.publicKey)) this.#save(rest);
  }

  /** @throws FILES_WRITE_FAILED; the key is unchanged then */
  rotate(nowMs: number): void {
    const { nodeId, current: previous } = this.#file;
    this.#save({ nodeId, createdAtMs: nowMs, current: newKeyPair(), previous });
  }

  /** Replaces a key that was never published. @throws FILES_WRITE_FAILED */
  discard(nowMs: number): void {
    this.#save({ ...this.#file, createdAtMs: nowMs, current: newKeyPair() });
  }

  #save(file: KeyFile): void {
    writeWhole(this.#path, `${JSON.stringify(file)}\n`, 0o600);
    this.#file = file;
    this.#isSaved = true;
  }
}

function readKeyFile(path: string, nodeId: string): KeyFile | undefined {
  try {
    const file = JSON.parse(readFileSync(path, "utf8")) as KeyFile;
    const { current, previous = current } = file;
    const keys = [current, previous].flatMap(({ privateKey, publicKey }) => [privateKey, publicKey]);
    return file.nodeId === nodeId && Number.isFinite(file.createdAtMs) && keys.every(isWireguardKey)
      ? file
      : undefined;
  } catch {
    return undefined;
  }
}
