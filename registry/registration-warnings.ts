/** Names the parts of a service's registration that are accepted, but will not work. Pure. */
import { preferenceWarning } from "./catalog/preference.ts";
import { dnsNameWarning } from "./catalog/typed-names.ts";
import { virtualMetaWarning } from "./service-addresses/meta-warning.ts";

/** Every node has this address for the DNS of its containers. */
const gatewayOfEveryNode = "169.254.1.1";

export interface RegisteredService {
  readonly name: string;
  readonly address?: string | undefined;
  readonly meta?: Readonly<Record<string, string>> | undefined;
}

export function registrationWarnings({ name, address, meta = {} }: RegisteredService): string[] {
  const ofAddress =
    address === gatewayOfEveryNode
      ? `service ${JSON.stringify(name)} has the address ${address}, which leads each client to its own node; register the host's address`
      : undefined;
  return [
    dnsNameWarning(name),
    virtualMetaWarning(name, meta),
    preferenceWarning(name, meta),
    ofAddress,
  ].filter((each) => each !== undefined);
}
