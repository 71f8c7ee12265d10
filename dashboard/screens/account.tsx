import type { JSX } from "preact";
import type { Caller } from "../../contract/api/skep-types.ts";
import { messageOf } from "../../lib/errors.ts";
import { CLI_LOGIN, logOut } from "../login.ts";
import { usePage } from "../page-context.ts";
import { chosenTeam, teamLink } from "../session.ts";
import { useAnswer } from "../use-answer.ts";

/**
 * A choice between the user's teams and the whole swarm, offered if there are several. Switching reloads the page, so
 * that nothing of the old team stays.
 */
function TeamSwitcher({ caller }: { readonly caller: Caller }): JSX.Element | null {
  const { value: teams = [] } = useAnswer("GET /skep/v1/teams", {}, caller);
  const { Grants = [], Label, Team = "" } = caller;
  // A request without a team acts wherever the user's role is highest. So offer the whole swarm only if no team gives a
  // higher role.
  const everywhere = Grants.filter((grant) => !grant.Team);
  const hasSwarm =
    Label === "" ||
    everywhere.some(
      ({ Role }) => Role !== "viewer" || Grants.every((grant) => grant.Role === Role),
    );
  const places = [...(hasSwarm ? [""] : []), ...teams.map(({ Name }) => Name).sort()];
  if (places.length < 2 || !places.includes(Team)) return null;
  return (
    <select
      aria-label="Act for"
      value={Team}
      onChange={({ currentTarget }) => location.assign(teamLink(currentTarget.value))}
    >
      {places.map((team) => (
        <option key={team} value={team}>
          {team === "" ? "whole swarm" : `team ${team}`}
        </option>
      ))}
    </select>
  );
}

/** Who is logged in and for which team, and the logout. */
export function Account({ caller }: { readonly caller: Caller | undefined }): JSX.Element {
  const { begin } = usePage();
  const leave = (): void =>
    void logOut().catch((error: unknown) => alert(`The logout failed: ${messageOf(error)}`));
  return (
    <>
      {caller && (
        <span class="user">
          <b>{caller.DisplayName ?? caller.Name}</b>{" "}
          {[caller.Role, caller.Team ?? caller.Label].filter(Boolean).join(" for ")}
        </span>
      )}
      <span class="account">
        {caller ? (
          <TeamSwitcher caller={caller} />
        ) : (
          chosenTeam() !== "" && <a href={teamLink("")}>Your teams</a>
        )}
        {caller?.Grants && (
          <button type="button" class="minor" onClick={() => begin(CLI_LOGIN)}>
            CLI login
          </button>
        )}
        <button type="button" onClick={leave}>
          Log out
        </button>
      </span>
    </>
  );
}
