/**
 * The `--timeout-factor` of the nodes that tests start. With the product's own timeouts, a node that stalls for three
 * seconds on a busy machine loses its tasks.
 */
export const TIMEOUT_FACTOR = 5;
