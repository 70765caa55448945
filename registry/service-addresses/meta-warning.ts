/** Names metadata `heddle-virtual…` that has no effect, such as another spelling of `true`. Pure. */
import { metaKeys } from "./balanced-service.ts";

const known: readonly string[] = Object.values(metaKeys);
const flags: readonly string[] = [metaKeys.address, metaKeys.sticky, metaKeys.advertise];
/** Length at which a key or value is cut in the warning. */
const shownCharsMax = 64;

/** Returns a sentence about the first such entry, or undefined if there is none. */
export function virtualMetaWarning(
  service: string,
  meta: Readonly<Record<string, string>>,
): string | undefined {
  const quoted = (text: string) => JSON.stringify(text.slice(0, shownCharsMax));
  const ignored = (entry: string, fix: string) =>
    `service ${quoted(service)} is registered, but its metadata ${entry} is ignored; ${fix}`;
  for (const [key, value] of Object.entries(meta)) {
    if (flags.includes(key) && !/^(?:true|false|)$/i.test(value))
      return ignored(`${key}: ${quoted(value)}`, "write true or false");
    if (/^heddle[-_]virtual/i.test(key) && !known.includes(key))
      return ignored(quoted(key), `use one of ${known.join(", ")}`);
  }
  if (meta[metaKeys.wished] && !meta[metaKeys.advertise])
    return ignored(metaKeys.wished, `add ${metaKeys.advertise}: true`);
  return undefined;
}
