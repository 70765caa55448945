/**
 * The fabric's certificate authorities in the format of Consul's `connect/ca/roots`, which HTTPS clients must trust.
 * The response contains only certificates, which are public. With `pem` it is a PEM file, as in Consul. Heddle has no
 * service mesh behind these routes. The index is the store revision of the authorities, so each step of a rotation ends
 * a blocking query.
 */
import { createHash, X509Certificate } from "node:crypto";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { type ReadContext, readHeaders, waitForIndexMs } from "../../blocking/blocking.ts";
import { readMode, waitSignal } from "../../blocking/read-mode.ts";
import type { AuthorityBackend } from "../../heddle/fabric-backend.ts";
import { type ApiHandler, type ApiResponse, changed } from "../../http/request.ts";
import { type Call, json, type Route } from "../../http/route.ts";

const path = "/v1/connect/ca/roots";
const agentPath = "/v1/agent/connect/ca/roots";

export interface ConsulRoots {
  readonly ActiveRootID: string;
  readonly TrustDomain: string;
  readonly Roots: readonly {
    readonly ID: string;
    readonly Name: string;
    readonly RootCert: string;
    readonly Active: boolean;
    readonly NotBefore: string;
    readonly NotAfter: string;
  }[];
}

export function connectCaRoutes(
  context: ReadContext,
  backend: AuthorityBackend,
  clock: Clock,
): readonly Route[] {
  const roots = async (call: Call): Promise<ApiResponse> => {
    const mode = readMode(call.query, context.registry.datacenter);
    const revision = await revisionAfterWait(context, backend, clock, call);
    const headers = readHeaders(context, revision, mode);
    const { fabric, authorities } = await backend.authorities();
    if (call.query.has("pem"))
      return pem(
        authorities.map(({ certificate }) => certificate),
        headers,
      );
    const all = authorities.map(({ certificate, signs }) => rootOf(certificate, fabric, signs));
    const shown: ConsulRoots = {
      ActiveRootID: all.find(({ Active }) => Active)?.ID ?? "",
      TrustDomain: fabric,
      Roots: all,
    };
    return json(call, shown, headers);
  };
  return [path, agentPath].map((each) => ({ path: each, methods: { GET: roots } }));
}

/** For agents, which ask their server. */
export function forwardedCaRoute(forward: ApiHandler): Route {
  const roots = ({ request }: Call) =>
    forward(changed(request, { target: request.target.replace(agentPath, path) }));
  return { path: agentPath, methods: { GET: roots } };
}

/** Returns the revision when it exceeds the request's index, or when the wait is over. */
async function revisionAfterWait(
  context: ReadContext,
  backend: AuthorityBackend,
  clock: Clock,
  call: Call,
): Promise<number> {
  const { query } = call;
  const signal = waitSignal(context.registry, call);
  const index = query.uint("index", "Invalid index");
  const wait = query.duration("wait", "Invalid wait time");
  if (!index) return backend.revision();
  const waitMs = waitForIndexMs(context, Number(index), await backend.revision(), wait);
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const compare = () =>
    detach(
      "watch the certificate authority",
      backend.revision().then((revision) => revision > index && resolve(), reject),
    );
  const unsubscribe = backend.onChange(compare);
  const timer = clock.setTimer(waitMs, resolve);
  const onAbort = () => reject(signal.reason);
  signal.addEventListener("abort", onAbort);
  compare();
  try {
    await promise;
  } finally {
    timer.cancel();
    unsubscribe();
    // Node keeps a combined signal for as long as it has a listener.
    signal.removeEventListener("abort", onAbort);
  }
  return backend.revision();
}

function pem(certificates: readonly string[], headers: Record<string, string>): ApiResponse {
  const body = certificates.map((certificate) => `${certificate.trim()}\n`).join("");
  return { status: 200, headers: { "Content-Type": "application/pem-certificate-chain", ...headers }, body };
}

function rootOf(text: string, fabric: string, signs: boolean) {
  const certificate = new X509Certificate(text);
  const spki = certificate.publicKey.export({ type: "spki", format: "der" });
  const id = createHash("sha1").update(certificate.raw).digest("hex");
  return {
    ID: colons(id),
    Name: certificate.subject.replace(/^CN=/, ""),
    // Consul uses a 64-bit number. Ours have 128 bits, of which the last 48 are sufficient for clients.
    SerialNumber: Number.parseInt(certificate.serialNumber.slice(-12), 16),
    SigningKeyID: colons(createHash("sha1").update(spki).digest("hex")),
    ExternalTrustDomain: fabric,
    NotBefore: new Date(certificate.validFrom).toISOString(),
    NotAfter: new Date(certificate.validTo).toISOString(),
    RootCert: `${text.trim()}\n`,
    IntermediateCerts: null,
    Active: signs,
    PrivateKeyType: "ec",
    PrivateKeyBits: 256,
    CreateIndex: 1,
    ModifyIndex: 1,
  };
}

function colons(hex: string): string {
  return hex.replace(/..(?=.)/g, "$&:");
}
