import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import type { Check } from "./check.ts";

/** Lists the services of teams that have settings which the team's operators (a role below admin) may not set. */
export const beyondOperators: Check = ({ exceptions = [] }) => {
  const findings = exceptions.map(({ ID, Name, Team, Settings }): KnownFinding => ({
    Code: "service-needs-admin",
    Level: "note",
    Subject: { Kind: "service", ID, Name },
    Cause: `service ${Name} is beyond what the operators of team ${Team} may set`,
    Evidence: `it has ${Settings.join(", ")}. It keeps running, but they may be unable to change or enter it`,
    Next: Settings.some((one) => one.includes("account"))
      ? "give it the user nobody, or grant the account: swarm update --process-accounts"
      : `check that this is wanted: swarm service inspect ${shellWord(Name)}`,
  }));
  return { passed: "", findings };
};
