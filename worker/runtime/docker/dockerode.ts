/** A module of its own, so that the built program requires the package on demand and needs no loader for ES modules. */
export { default as Client } from "dockerode";
