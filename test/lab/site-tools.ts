/** VitePress and Mermaid, as `npm run site` installs them. */
import { prepareTools, toolsLock } from "../../packaging/site/build.ts";
import { buildStep, cacheEntry } from "./cache.ts";

export const siteTools = cacheEntry("site-tools", [toolsLock], (folder) => buildStep(prepareTools(folder)));
