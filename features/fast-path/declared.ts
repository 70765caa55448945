/** The names that the fast path uses on a host. */
export { fastPathDeclared as declared } from "../../overlay/index.ts";
