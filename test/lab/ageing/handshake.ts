/**
 * Connects to TLS listeners of the laboratory, and prints one JSON array. It has the life of each listener's certificate,
 * and whether the listener sent data. The first argument is the file `identity.json` whose certificate is shown, or empty.
 *
 *   nsenter --net=… node test/lab/ageing/handshake.ts IDENTITY HOST:PORT…
 */
import { readFileSync } from "node:fs";
import { connect } from "node:tls";

export interface Handshake {
  readonly address: string;
  readonly fromMs: number;
  readonly toMs: number;
  /** Only the port of the control service sends data first, and only to a client that it accepts. */
  readonly isServed: boolean;
}

const [file, ...addresses] = process.argv.slice(2);
const identity = file
  ? (JSON.parse(readFileSync(file, "utf8")) as { key: string; chain: string })
  : undefined;

function shake(address: string): Promise<Handshake> {
  const [host = "", port] = address.split(":");
  const own = identity && { key: identity.key, cert: identity.chain };
  const options = { host, port: Number(port), ALPNProtocols: ["h2", "http/1.1"], rejectUnauthorized: false };
  return new Promise((resolve) => {
    let result: Handshake = { address, fromMs: 0, toMs: 0, isServed: false };
    const socket = connect({ ...options, ...own }, () => {
      const { valid_from, valid_to } = socket.getPeerCertificate();
      result = { ...result, fromMs: Date.parse(valid_from), toMs: Date.parse(valid_to) };
      if (!identity) socket.end();
    });
    socket.setTimeout(5000, () => socket.destroy());
    socket.on("error", () => socket.destroy()).once("close", () => resolve(result));
    socket.once("data", () => {
      result = { ...result, isServed: true };
      socket.destroy();
    });
  });
}

process.stdout.write(JSON.stringify(await Promise.all(addresses.map(shake))));
