/**
 * Parses name servers as operators write them: `192.0.2.1`, `192.0.2.1:5353`, `[2001:db8::1]:53`; over TLS
 * `tls://192.0.2.1#dns.example` (port 853); for one zone `corp.example=10.0.0.1,10.0.0.2`.
 */
import { isIp, parseFqdn } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { NameServer } from "../client/exchange.ts";

const dnsPort = 53;
const tlsPort = 853;
const form = /^(tls:\/\/)?(?:\[([^\]]+)\]|([^[\]#]*?))(?::(\d{1,5}))?(?:#([^#]+))?$/;

/** @throws DNS_INVALID_OPTION */
export function parseNameServer(text: string): NameServer {
  const parsed = isIp(text) ? ["", "", text] : form.exec(text);
  const [, scheme, bracketed, bare, portText, name] = parsed ?? [];
  const tls = scheme === "tls://";
  const address = isIp(text) ? text : (bracketed ?? bare ?? "");
  const port = Number(portText ?? (tls ? tlsPort : dnsPort));
  const addressless = !isIp(address.split("%")[0] ?? "");
  if (!parsed || addressless || port < 1 || port > 0xffff || tls !== (name !== undefined)) {
    throw invalid(
      text,
      "ADDRESS, ADDRESS:PORT, [IPV6]:PORT, or tls://ADDRESS#NAME with the certificate's name",
    );
  }
  return { address, port, ...(name !== undefined && { tlsName: name }) };
}

/** @throws DNS_INVALID_OPTION, ADDR_INVALID_NAME */
export function parseForwardZone(text: string): {
  readonly zone: string;
  readonly servers: readonly NameServer[];
} {
  const at = text.indexOf("=");
  const servers = text
    .slice(at + 1)
    .split(",")
    .filter((each) => each !== "");
  if (at < 1 || servers.length === 0)
    throw invalid(text, "ZONE=SERVER[,SERVER], for example corp.example=10.0.0.1");
  return { zone: parseFqdn(text.slice(0, at)), servers: servers.map(parseNameServer) };
}

function invalid(text: string, expected: string): FabricError {
  return new FabricError(
    "DNS_INVALID_OPTION",
    `read name server ${JSON.stringify(text)}: expected ${expected}`,
  );
}

/** Parses the name servers in /etc/resolv.conf (resolv.conf(5)), and its option `use-vc`. Ignores invalid lines, as libc does. */
export function parseResolvConf(text: string): NameServer[] {
  const servers: NameServer[] = [];
  const transport = /^options[ \t](?:.*[ \t])?use-vc(?!\S)/m.test(text) && ({ isTcpOnly: true } as const);
  for (const line of text.split("\n")) {
    const [keyword, address = ""] = line.trim().split(/\s+/);
    const [ip = ""] = address.split("%");
    if (keyword === "nameserver" && isIp(ip)) servers.push({ address, port: dnsPort, ...transport });
  }
  return servers;
}
