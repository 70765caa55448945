/**
 * Loaded before anything else where a host's own Node runs Heddle, in JavaScript that an old one understands: ends the process
 * with a sentence when it is too old.
 */
const version = process.version.slice(1);
if (Number.parseInt(version, 10) < 26) {
  const cure = "install Node 26 or later, or Heddle's Debian or RPM package";
  require("node:fs").writeSync(2, `heddle: Node ${version} cannot run Heddle; ${cure}\n`);
  process.exit(1);
}
