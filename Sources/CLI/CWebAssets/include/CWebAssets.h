#pragma once

// Returns the text of a file in the Page folder, or NULL if there is none of that name.
const char *huddle_web_asset(const char *name);
