/** The addresses for which Linux is asked, to learn where it sends a range. Pure. */
import { type Cidr, cidrContainsCidr, cidrFirst, cidrLast } from "./cidr.ts";
import { type Ip, ipAdd } from "./ip.ts";

const samplesMax = 32;

/** One of the two may be the host's own address. */
export function samplesOf(range: Cidr): Ip[] {
  const first = cidrFirst(range);
  const last = cidrLast(range);
  return first === last ? [first] : [ipAdd(first, 1), ipAdd(last, -1)];
}

/** Returns samples of the range and of the prefixes inside it, without the `own` addresses. */
export function rangeSamples(range: Cidr, prefixes: readonly Cidr[], own: ReadonlySet<Ip>): Ip[] {
  const samples = new Set(
    [range, ...prefixes.filter((each) => cidrContainsCidr(range, each))].flatMap(samplesOf),
  );
  return [...samples.difference(own)].slice(0, samplesMax);
}
