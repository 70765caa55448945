/** The names that the care for tracked flows uses on a host. */
export { flowsDeclared as declared } from "../../overlay/index.ts";
