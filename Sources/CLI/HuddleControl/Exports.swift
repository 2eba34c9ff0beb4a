// Whoever talks to a control socket needs the daemon's requests, responses and events.
@_exported public import HuddleDaemon
