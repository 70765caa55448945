/**
 * Writes certificates with @peculiar/x509. Loading the library takes about 40 ms of CPU, so this module is imported
 * dynamically.
 *
 * Nothing else may import the library, and nothing may import this module statically. The bundler would move the library
 * into a chunk of its own, which runs before the polyfill that the library needs.
 */
import "reflect-metadata";
import { createPublicKey, type KeyObject, randomBytes, type webcrypto } from "node:crypto";
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  type JsonGeneralNames,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  Pkcs10CertificateRequest,
  type PublicKeyType,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from "@peculiar/x509";

export { Pkcs10CertificateRequest };

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** An authority, with the fields that the certificates it signs repeat. */
export interface Signer {
  readonly name: Name;
  readonly keyId: AuthorityKeyIdentifierExtension;
  readonly key: webcrypto.CryptoKey;
}

export interface LeafSpec extends Validity {
  readonly subject: string;
  readonly uses: readonly ("clientAuth" | "serverAuth")[];
  readonly names: JsonGeneralNames;
  readonly publicKey: KeyObject;
}

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
/** Maximum length of a common name (RFC 5280 appendix A.1). */
const commonNameMax = 64;
const serialBytes = 16;

const authorityExtensions = [
  new BasicConstraintsExtension(true, 0, true),
  new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
] as const;

const leafExtensions = [
  new BasicConstraintsExtension(false, undefined, true),
  new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
] as const;

/** Creates the certificate of an authority, signed with its own key. Returns PEM. */
export async function signAuthority(name: string, key: KeyObject, validity: Validity): Promise<string> {
  const keys = keysOf(key);
  const keyId = await SubjectKeyIdentifierExtension.create(keys.publicKey);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    ...validity,
    serialNumber: serial(),
    name: commonName(name),
    keys,
    signingAlgorithm: algorithm,
    extensions: [...authorityExtensions, keyId],
  });
  return certificate.toString("pem");
}

/** `certificate` is the authority's own, in PEM. */
export function openSigner(certificate: string, key: KeyObject): Signer {
  const { subjectName, extensions } = new X509Certificate(certificate);
  const keyId = extensions.find((each) => each instanceof SubjectKeyIdentifierExtension)?.keyId;
  return {
    name: subjectName,
    keyId: new AuthorityKeyIdentifierExtension(keyId ?? ""),
    key: keysOf(key).privateKey,
  };
}

/** Signs the certificate of another authority (PEM). Returns PEM. */
export function signBridge(signer: Signer, to: string, validity: Validity): Promise<string> {
  const { subjectName: subject, publicKey, extensions } = new X509Certificate(to);
  const keyId = extensions.filter((each) => each instanceof SubjectKeyIdentifierExtension);
  return sign(signer, { ...validity, subject, publicKey, extensions: [...authorityExtensions, ...keyId] });
}

/** Signs the certificate of a server, a node or a listener. Returns PEM. */
export function signLeaf(
  signer: Signer,
  { subject, uses, names, publicKey, ...validity }: LeafSpec,
): Promise<string> {
  return sign(signer, {
    ...validity,
    subject: commonName(subject),
    publicKey: publicKey.export({ type: "spki", format: "der" }),
    extensions: [
      ...leafExtensions,
      new ExtendedKeyUsageExtension(uses.map((use) => ExtendedKeyUsage[use])),
      new SubjectAlternativeNameExtension(names),
    ],
  });
}

interface CertificateSpec extends Validity {
  readonly subject: Name;
  readonly publicKey: PublicKeyType;
  readonly extensions: readonly Extension[];
}

async function sign({ name, keyId, key }: Signer, spec: CertificateSpec): Promise<string> {
  const certificate = await X509CertificateGenerator.create({
    ...spec,
    serialNumber: serial(),
    issuer: name,
    signingKey: key,
    signingAlgorithm: algorithm,
    extensions: [...spec.extensions, keyId],
  });
  return certificate.toString("pem");
}

function keysOf(privateKey: KeyObject): webcrypto.CryptoKeyPair {
  return {
    publicKey: createPublicKey(privateKey).toCryptoKey(algorithm, true, ["verify"]),
    privateKey: privateKey.toCryptoKey(algorithm, false, ["sign"]),
  };
}

/** As UTF-8: the text notation of the library gives some characters a meaning. */
function commonName(text: string): Name {
  return new Name([{ CN: [{ utf8String: [...text].slice(0, commonNameMax).join("") }] }]);
}

/** Positive, at most 20 octets (RFC 5280 section 4.1.2.2), in hexadecimal. */
function serial(): string {
  const bytes = randomBytes(serialBytes);
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return bytes.toString("hex");
}
