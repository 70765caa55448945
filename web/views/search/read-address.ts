/** Recognizes an IP address in the search box, also as logs write it: with a port, or in brackets. */

/** Returns the address in its canonical form, or undefined if the text is none. */
export function readAddress(text: string): string | undefined {
  const [, ipv4] = /^((?:\d{1,3}\.){3}\d{1,3})(?::\d{1,5})?$/.exec(text) ?? [];
  if (ipv4 !== undefined) {
    const octets = ipv4.split(".").map(Number);
    return octets.every((octet) => octet <= 255) ? octets.join(".") : undefined;
  }
  const ipv6 = /^\[(.*)\](?::\d{1,5})?$/.exec(text)?.[1] ?? text;
  if (!/^[\da-f:.]+$/i.test(ipv6) || !URL.canParse(`http://[${ipv6}]`)) return undefined;
  return new URL(`http://[${ipv6}]`).hostname.slice(1, -1);
}
