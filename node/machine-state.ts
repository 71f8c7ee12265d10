import { tryProgram } from "../lib/run-program.ts";

/** How long systemd may take to answer. */
const ANSWER_MAX_MS = 3_000;

/**
 * Whether systemd stops this process because the machine shuts down or reboots. False if systemd has not started it, or
 * does not answer.
 */
export function isMachineStopping(env: NodeJS.ProcessEnv): Promise<boolean> {
  if (!env["INVOCATION_ID"]) return Promise.resolve(false);
  // The exit code is 0 only for the state "running".
  return tryProgram(["systemctl", "is-system-running"], { timeoutMs: ANSWER_MAX_MS }).then(
    ({ out }) => out.trim() === "stopping",
    () => false,
  );
}
