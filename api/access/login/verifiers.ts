/** The types of auth methods. The code and the libraries of a type load with its first method. */
import type { AclRecords } from "../../../registry/index.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { invalidMethod, type Verifier } from "./verifier.ts";

const types = new Map<string, () => Promise<(config: BodyFields) => Verifier>>([
  ["jwt", async () => (await import("./jwt.ts")).jwtVerifier],
  ["kubernetes", async () => (await import("./kubernetes.ts")).kubernetesVerifier],
]);

/** A changed method is a new object, so it does not inherit cached keys. */
const verifiers = new WeakMap<object, Verifier>();

/** Validates the method's configuration without contacting its provider. @throws API_BAD_REQUEST */
export async function verifierOf(method: AclRecords["authMethods"]): Promise<Verifier> {
  const create = await types.get(method.type)?.();
  if (!create)
    throw invalidMethod(
      `Heddle does not support the Type ${JSON.stringify(method.type)}; use ${[...types.keys()].join(" or ")}`,
    );
  const verifier = verifiers.get(method) ?? create(BodyFields.of(method.config, "Config"));
  verifiers.set(method, verifier);
  return verifier;
}
