/**
 * The certificate authority of a fabric. It signs only the certificates that servers and nodes present to each other,
 * and those for their HTTPS. Keys are ECDSA P-256. A node creates its own key and sends a signing request (PKCS#10, RFC
 * 2986). Only the public key is taken from the request; the server decides all other fields. The profile follows RFC
 * 5280 and SPIFFE's X509-SVID.
 *
 * Wall clocks differ, so a certificate is valid from `skewMs` before it was issued.
 */
import { createHash, createPrivateKey, generateKeyPair, type KeyObject, X509Certificate } from "node:crypto";
import { promisify } from "node:util";
import type { LeafSpec, Signer, Validity } from "../../base/x509/index.ts";
import { type PeerIdentity, printIdentity } from "./peer-identity.ts";
import type { ServingNames } from "./serving-names.ts";
import { createSigningRequest } from "./signing-request.ts";

/** Loaded when a server first signs a certificate or reads a request. */
const x509 = () => import("../../base/x509/index.ts");
const requests = () => import("./x509.ts");

/** Secret: its owner can impersonate any node. */
export interface AuthorityRecord {
  /** Fabric name in every identity. */
  readonly fabric: string;
  /** PEM. */
  readonly certificate: string;
  /** PEM, PKCS#8. */
  readonly key: string;
}

export interface KeyPair {
  /** PEM, PKCS#8. */
  readonly key: string;
  /** PEM, PKCS#10. */
  readonly request: string;
}

export const skewMs = 5 * 60_000;
/** An authority cannot be replaced within a minute, so it must be valid even if the clock was ahead at its creation. */
const authorityNotBefore = new Date("1970-01-02T00:00:00Z");
export const authorityLifeMs = 10 * 365 * 24 * 3600_000;

export async function createAuthority(fabric: string, nowMs: number): Promise<AuthorityRecord> {
  const { signAuthority } = await x509();
  const key = await newKey();
  const validity = { notBefore: authorityNotBefore, notAfter: new Date(nowMs + authorityLifeMs) };
  const certificate = await signAuthority(`Heddle fabric ${fabric}`, key, validity);
  return { fabric, certificate, key: printKey(key) };
}

/** Returns the fabric that the first authority in a PEM text belongs to; undefined if it is no authority of Heddle. */
export function fabricOfAuthorities(pem: string): string | undefined {
  try {
    return /Heddle fabric (\S+)/.exec(new X509Certificate(pem).subject)?.[1];
  } catch {
    return undefined;
  }
}

/**
 * Creates a bridge certificate (PEM): an authority signs the key of the next one, so peers that trust only the first
 * also accept certificates of the next. It has the same name as both, so it does not count towards the path length (RFC
 * 5280 section 4.2.1.9).
 */
export async function createBridge(
  { certificate, key }: AuthorityRecord,
  to: string,
  lifeMs: number,
  nowMs: number,
): Promise<string> {
  const { openSigner, signBridge } = await x509();
  return signBridge(openSigner(certificate, createPrivateKey(key)), to, validFrom(nowMs, lifeMs));
}

export async function createKeyPair(): Promise<KeyPair> {
  const key = await newKey();
  return { key: printKey(key), request: createSigningRequest(key) };
}

/** Creates a request signed with an existing key (PEM, PKCS#8), which proves that the sender has that key. */
export function createRequest(key: string): string {
  return createSigningRequest(createPrivateKey(key));
}

/** Returns the `fingerprintOf` of the key in a request. @throws CONTROL_REQUEST_INVALID */
export async function requestedKey(request: string): Promise<string> {
  const { readSigningRequest } = await requests();
  const publicKey = await readSigningRequest(request);
  return createHash("sha256")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .digest("base64url");
}

export class Authority {
  readonly fabric: string;
  /** PEM. */
  readonly certificate: string;
  readonly #key: KeyObject;
  #signer: Signer | undefined;

  constructor({ fabric, certificate, key }: AuthorityRecord) {
    this.fabric = fabric;
    this.certificate = certificate;
    this.#key = createPrivateKey(key);
  }

  /** Issues the certificate of an identity, in PEM. @throws CONTROL_REQUEST_INVALID */
  issue(request: string, identity: PeerIdentity, lifeMs: number, nowMs: number): Promise<string> {
    return this.#sign(request, {
      ...validFrom(nowMs, lifeMs),
      subject: identity.kind,
      uses: ["clientAuth", "serverAuth"],
      names: [{ type: "url", value: printIdentity(identity) }],
    });
  }

  /**
   * Issues a certificate for an HTTPS listener. It names no identity, so it grants no access to the control protocol.
   * @throws CONTROL_REQUEST_INVALID
   */
  issueServing(
    request: string,
    { names, addresses }: ServingNames,
    lifeMs: number,
    nowMs: number,
  ): Promise<string> {
    return this.#sign(request, {
      ...validFrom(nowMs, lifeMs),
      subject: names[0] ?? "heddle",
      uses: ["serverAuth"],
      names: [
        ...names.map((value) => ({ type: "dns", value }) as const),
        ...addresses.map((value) => ({ type: "ip", value }) as const),
      ],
    });
  }

  async #sign(request: string, spec: Omit<LeafSpec, "publicKey">): Promise<string> {
    const { openSigner, signLeaf } = await x509();
    const { readSigningRequest } = await requests();
    this.#signer ??= openSigner(this.certificate, this.#key);
    return signLeaf(this.#signer, { ...spec, publicKey: await readSigningRequest(request) });
  }
}

function validFrom(nowMs: number, lifeMs: number): Validity {
  return { notBefore: new Date(nowMs - skewMs), notAfter: new Date(nowMs + lifeMs) };
}

async function newKey(): Promise<KeyObject> {
  const { privateKey } = await promisify(generateKeyPair)("ec", { namedCurve: "P-256" });
  return privateKey;
}

function printKey(key: KeyObject): string {
  return key.export({ type: "pkcs8", format: "pem" }) as string;
}
