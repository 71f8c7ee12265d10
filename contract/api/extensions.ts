/** Header in which a client names its user and machine, for the record of changes and the audit log. */
export const CLIENT_HEADER = "X-Skep-Client";

/** Header with the name of the team that a request acts for. */
export const TEAM_HEADER = "Skep-Team";

/** All paths of the dashboard begin with this, and none of the API does. */
export const DASHBOARD_PATH = "/dashboard/";

/** The filter of `GET /tasks` for the slots that need attention. */
export const TROUBLED_FILTER = "skep.troubled";

/** Slots that this filter passes for each service and cause. */
export const SLOTS_SHOWN_MAX = 100;

/** The engine label in which a node reports its version. */
export const VERSION_LABEL = "skep.version";

/** A header of every reply of a manager that knows no leader. Its copy of the state may be outdated. */
export const LEADERLESS_HEADER = "Skep-Leaderless";

/** A header of swarmd's replies: the oldest release whose nodes and clients it accepts. */
export const BASELINE_HEADER = "Skep-Baseline";

/** A header of refusals, whose bodies are Docker's: their `code`, `reason`, `kind`, `name` and `field`, encoded like a query. */
export const ERROR_HEADER = "Skep-Error";

/** Docker's filter for the tasks that match their service's current spec. */
export const UP_TO_DATE_FILTER = "_up-to-date";
