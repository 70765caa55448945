/** Reads signing requests (PKCS#10, RFC 2986) with @peculiar/x509. Like `base/x509`, it is imported dynamically. */
import { createPublicKey, type KeyObject } from "node:crypto";
import { FabricError } from "../../base/errors/index.ts";
import { trustLimits } from "./limits.ts";

const requestForm = /^\s*-----BEGIN CERTIFICATE REQUEST-----[\w+/=\s]+-----END CERTIFICATE REQUEST-----\s*$/;

/** Returns the public key, after verifying that the sender has the private key. @throws CONTROL_REQUEST_INVALID */
export async function readSigningRequest(text: string): Promise<KeyObject> {
  if (text.length > trustLimits.requestCharsMax) throw invalid("it is too long");
  if (!requestForm.test(text)) throw invalid("it is not a PKCS#10 request in PEM");
  const { Pkcs10CertificateRequest } = await import("../../base/x509/index.ts");
  let publicKey: KeyObject | undefined;
  let isProven = false;
  try {
    const request = new Pkcs10CertificateRequest(text);
    const der = Buffer.from(request.publicKey.rawData);
    publicKey = createPublicKey({ key: der, format: "der", type: "spki" });
    isProven = await request.verify();
  } catch (cause) {
    if (!publicKey) throw invalid("it contains no public key", cause);
  }
  if (publicKey.asymmetricKeyDetails?.namedCurve !== "prime256v1")
    throw invalid("its key does not use the curve P-256");
  if (!isProven) throw invalid("its signature does not match its key");
  return publicKey;
}

function invalid(why: string, cause?: unknown): FabricError {
  return new FabricError(
    "CONTROL_REQUEST_INVALID",
    `sign a certificate: ${why}; install the same release on agent and server`,
    { cause },
  );
}
