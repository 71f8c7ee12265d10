/**
 * The `--timeout-factor` of the nodes that tests start. With the product's own timeouts, a node that a busy machine
 * holds up for three seconds loses its tasks.
 */
export const TIMEOUT_FACTOR = 5;
