/**
 * etcd's own certificate authority. etcd gives full access to every certificate of its authority, so the fabric's, which
 * signs for all nodes, cannot serve. Every server has the key and signs its own certificate. A cluster that was off for
 * years, or whose clocks are behind, therefore still starts.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  X509Certificate,
} from "node:crypto";
import { networkInterfaces } from "node:os";
import { connect } from "node:tls";
import { type Ip, isLinkLocal, parseIp } from "../../../../base/addr/index.ts";
import { etcdPorts } from "../../../../store/index.ts";

/** Secret: its owner can read and change the whole store. Both members are PEM. */
export interface EtcdAuthority {
  readonly certificate: string;
  readonly key: string;
}

const x509 = () => import("../../../../base/x509/index.ts");
const notBefore = new Date("1970-01-02T00:00:00Z");
/** Means "no expiry" (RFC 5280 section 4.1.2.5). A new authority needs a restart of all members (etcd#11555). */
const never = new Date("9999-12-31T23:59:59Z");
/** A certificate of release 0.7.0 or earlier lasts twenty years, and is replaced when this much is left. */
const leftMinMs = 10 * 365 * 24 * 3600_000;
const addressesMax = 64;
const authorityName = "Heddle etcd";
/** As many as fit into a common name. */
const proofsMax = 3;

export function createKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" }) as string;
}

/** The name of an authority that replaces another one has the proofs of its predecessors, for `hasReplaced`. */
export async function createEtcdAuthority(previous?: EtcdAuthority): Promise<EtcdAuthority> {
  const { signAuthority } = await x509();
  const key = createKey();
  const earlier = previous && new X509Certificate(previous.certificate).subject.match(/[0-9a-f]{16}/g);
  const proofs = previous ? [proofOf(previous), ...(earlier ?? [])].slice(0, proofsMax) : [];
  const name = [authorityName, ...proofs].join(" ");
  return {
    key,
    certificate: await signAuthority(name, createPrivateKey(key), { notBefore, notAfter: never }),
  };
}

/**
 * Returns true if the certificate is of an authority that has replaced the given one. An unknown authority alone proves
 * nothing, because a member's address may have gone to a machine of another fabric.
 */
export function hasReplaced(shown: X509Certificate | undefined, authority: EtcdAuthority): boolean {
  return shown?.issuer.includes(proofOf(authority)) === true;
}

export function isSignedBy(shown: X509Certificate | undefined, { certificate }: EtcdAuthority): boolean {
  return shown?.verify(new X509Certificate(certificate).publicKey) === true;
}

/** Returns the certificate of a member that may have a new authority. The first one that switches has no quorum, so its port for clients is silent. */
export function successorAt(
  host: Ip,
  { nextAuthority }: { readonly nextAuthority?: EtcdAuthority | undefined },
  timeoutMs: number,
): Promise<X509Certificate | undefined> {
  return certificateAt(host, nextAuthority ? etcdPorts.peer : etcdPorts.client, timeoutMs);
}

/** Returns the certificate that the etcd at this address shows. Never rejects. */
export function certificateAt(
  host: Ip,
  port: number,
  timeoutMs: number,
): Promise<X509Certificate | undefined> {
  return new Promise((resolve) => {
    // The connection only reads the certificate, and carries no data.
    const socket = connect(
      { host, port, rejectUnauthorized: false, ALPNProtocols: ["h2", "http/1.1"] },
      () => {
        resolve(socket.getPeerX509Certificate());
        socket.destroy();
      },
    );
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.on("error", () => resolve(undefined)).once("close", () => resolve(undefined));
  });
}

/** Only an owner of the key can compute it, and publishes it only when it gives the authority up. */
function proofOf({ key }: EtcdAuthority): string {
  return createHash("sha256").update(`replaced ${key}`).digest("hex").slice(0, 16);
}

/** etcd accepts a peer only from an address in its certificate, and the kernel may choose any address of the host. */
export function certifiedAddresses(...own: readonly Ip[]): readonly Ip[] {
  const all = Object.values(networkInterfaces()).flatMap((each = []) =>
    each.map(({ address }) => parseIp(address)),
  );
  return [...new Set([...own, ...all.filter((address) => !isLinkLocal(address))])].slice(0, addressesMax);
}

export interface CertificateNeeds {
  readonly authority: EtcdAuthority;
  readonly key: string;
  readonly addresses: readonly Ip[];
  readonly nowMs: number;
}

/** Returns false for a certificate that is damaged, does not meet the needs, or ends within ten years. */
export function isCurrent(pem: string, { authority, key, addresses, nowMs }: CertificateNeeds): boolean {
  try {
    const certificate = new X509Certificate(pem);
    return (
      isSignedBy(certificate, authority) &&
      certificate.checkPrivateKey(createPrivateKey(key)) &&
      addresses.every((address) => certificate.checkIP(address) !== undefined) &&
      Date.parse(certificate.validTo) - nowMs > leftMinMs
    );
  } catch {
    return false;
  }
}

export async function issueCertificate(name: string, needs: CertificateNeeds): Promise<string> {
  const { openSigner, signLeaf } = await x509();
  return signLeaf(openSigner(needs.authority.certificate, createPrivateKey(needs.authority.key)), {
    notBefore,
    // The authority's key lies beside this certificate, so an end would protect nothing.
    notAfter: never,
    subject: name,
    uses: ["clientAuth", "serverAuth"],
    names: needs.addresses.map((value) => ({ type: "ip", value })),
    publicKey: createPublicKey(needs.key),
  });
}
