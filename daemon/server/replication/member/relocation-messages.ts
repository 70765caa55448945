/**
 * The messages between a server that does not reach another member and that member's server. They travel on the port for
 * agents, without a certificate.
 *
 * - A MAC with the key of etcd's authority shows that question and answer come from servers of this cluster.
 * - A removed server keeps that key, so a claim to an address also has a signature by the member's own key.
 */
import { createHmac, createPublicKey, sign, timingSafeEqual, verify } from "node:crypto";
import * as z from "zod";
import { type Ip, isIp, parseIp } from "../../../../base/addr/index.ts";
import { parseJson } from "../../../../base/text/index.ts";
import type { EtcdAuthority } from "./certificates.ts";

const ip = z.string().refine(isIp).transform(parseIp);

const shapes = {
  question: z.object({
    /** The id of the asking member. */
    id: z.string(),
    nonce: z.string(),
    claim: z.object({ address: ip, signature: z.string() }).optional(),
  }),
  answer: z.object({
    nonce: z.string(),
    /** The source of the question. */
    seenAs: ip,
    /** The address at which the cluster looks for the asking member. */
    listedAt: ip.optional(),
    /**
     * `removed`: a quorum lacks the member. The others answer a claim. `running`, `leaderless`: the member responds at its
     * previous address. `unproved`: the signature does not fit. `admitted`: the ports admit the new address.
     */
    verdict: z.enum(["removed", "running", "leaderless", "unproved", "admitted"]).optional(),
    /** With `admitted`: the ports that do not lead to the member at the new address. */
    unreached: z.array(z.number()).readonly().optional(),
  }),
};

type Kind = keyof typeof shapes;
export type Question = z.infer<typeof shapes.question>;
export type Answer = z.infer<typeof shapes.answer>;
type Messages = { question: Question; answer: Answer };

const macOf = (kind: Kind, text: string, { key }: EtcdAuthority) =>
  createHmac("sha256", key).update(`${kind} ${text}`).digest();

export function seal<K extends Kind>(kind: K, message: Messages[K], authority: EtcdAuthority): string {
  const text = JSON.stringify(message);
  return JSON.stringify({ text, mac: macOf(kind, text, authority).toString("base64") });
}

/** Returns undefined unless a server of this cluster has sealed the message as this kind. */
export function unseal<K extends Kind>(
  kind: K,
  json: string,
  authority: EtcdAuthority,
): Messages[K] | undefined {
  const { text, mac } = Object(parseJson(json));
  if (typeof text !== "string" || typeof mac !== "string") return undefined;
  const given = Buffer.from(mac, "base64");
  const expected = macOf(kind, text, authority);
  if (given.length !== expected.length || !timingSafeEqual(given, expected)) return undefined;
  return shapes[kind].safeParse(parseJson(text)).data as Messages[K] | undefined;
}

/** `from` makes the signature worthless once the member has moved. */
export interface Claim {
  readonly id: string;
  readonly from: Ip;
  readonly to: Ip;
}

const bytesOf = ({ id, from, to }: Claim) => Buffer.from(`heddle member ${id} moves from ${from} to ${to}`);

export function signClaim(claim: Claim, privateKey: string): string {
  return sign("sha256", bytesOf(claim), privateKey).toString("base64");
}

export function isSignedClaim(claim: Claim, signature: string, publicKey = ""): boolean {
  try {
    return verify("sha256", bytesOf(claim), publicKey, Buffer.from(signature, "base64"));
  } catch {
    return false;
  }
}

/** Both keys are PEM. */
export function publicKeyOf(privateKey: string): string {
  return createPublicKey(privateKey).export({ type: "spki", format: "pem" }) as string;
}
