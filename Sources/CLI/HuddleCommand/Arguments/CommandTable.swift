/// The commands of `huddle`, in the order of its help.
///
/// Usage texts, parsing, suggestions, the man page and completions all come from here.
let commandTable: [CommandSpecification] = [
    CommandSpecification(
        name: "demo",
        group: .start,
        summary: "run a five-node demonstration on this machine",
        discussion: [
            "Starts five node processes on loopback, then demonstrates and checks joining, "
                + "messaging, leader failover and recovery from a partition. Temporary files are "
                + "removed unless --keep is given.",
            "Exits with 0 if all checks pass, and with 1 if one fails. Unreliable messages that "
                + "could not be sent in time, as on a busy machine, cause only a warning.",
        ],
        options: [
            jsonOption,
            .value("--fault", "TEXT", "link conditions (default: 'loss 5% delay 20ms')"),
            .flag("--keep", "keep the nodes' temporary folder and logs"),
        ],
        isOfNode: false,
        body: DemoCommand.run
    ),
    CommandSpecification(
        name: "watch",
        group: .activities,
        operands: "[FILE|DIR|URL]...",
        summary: "play video or audio in sync with others",
        discussion: [
            "Each viewer needs mpv, and a copy of the file or a URL unless another viewer uses --share. "
                + "Each film has a room of its own. "
                + "The members of your running node's room enter it without a code, and others with "
                + "--join and the code that the command prints. Play, pause, seek and speed changes apply to all viewers. "
                + "Several files, a folder or an M3U or PLS file form a playlist; an item that no viewer "
                + "can play is skipped. Press ? for the keys.",
            "With --wait-for, the group waits while a viewer is buffering (stall), playing an "
                + "interstitial (break), paused alone (person), without audio output (sound) or "
                + "seeking (seek).",
            "With --json, events go to standard output and these commands are read from "
                + "standard input: play, pause, seek SECONDS, rate FACTOR, next, previous, "
                + "undo, chat TEXT, invite, revoke, quit.",
        ],
        examples: [
            "huddle watch film.mkv --share",
            "huddle watch film.mkv --share --web",
            "huddle watch --join 07-4K9QXMC",
            "huddle watch my-copy.mp4 --join 07-4K9QXMC",
        ],
        operandCount: 0...250,
        options: [
            .flag("--share", "stream your files and their subtitles to viewers who lack them"),
            .flag("--web", "let guests watch a shared film in a browser; prints their link"),
            .value("--sub-file", "FILE", "load these subtitles", repeatable: true),
            .value("--player", "COMMAND", "start mpv with this command"),
            .value("--mpv-option", "KEY=VALUE", "pass an option to mpv", repeatable: true),
            .value("--join", "CODE|LINK", "join other viewers with an invitation"),
            .value("--join-file", "FILE", "the same, with the code or link in this file"),
            atOption("with --join: also look for the host here"),
            portOption,
            interfaceOption,
            .flag("--lead", "if you start the session, keep playback control to yourself"),
            .value(
                "--wait-for",
                "REASON",
                "pause all viewers on: stall, break, person, sound or seek",
                choices: ["stall", "break", "person", "sound", "seek"],
                repeatable: true
            ),
            .value("--offset", "SECONDS", "how much later each scene occurs in your copy"),
            .value("--delay", "SECONDS", "latency of your audio output, such as Bluetooth"),
            .flag("--private", "share only the duration, not the name, size or fingerprint"),
            .flag("--insecure", "do not verify the TLS certificates of https URLs"),
            .value("--name", "NAME", "your display name"),
            .flag("--headless", "play without a window or sound"),
            .flag("--loopback", "use only the loopback interface"),
            .value("--fault", "TEXT", "inject faults into outgoing packets", repeatable: true),
            jsonOption,
            .value(
                "--player-socket",
                "PATH",
                "where to watch the player from outside",
                hidden: true
            ),
        ] + guestOptions,
        isOfNode: false,
        body: WatchCommand.run
    ),
    CommandSpecification(
        name: "web",
        group: .activities,
        summary: "show the room in a browser, and let in guests who have only a browser",
        discussion: [
            "Prints a private link for this machine, and serves until it is stopped. The page shows the "
                + "members, links, sessions, values, chat, files and any shared film, and can invite "
                + "members and inject faults.",
            "With --lan, it also prints a link for guests, who can watch, chat and exchange files. "
                + "When the links expire, new ones are printed.",
        ],
        examples: ["huddle web", "huddle web --lan --expires 3h"],
        options: [
            .flag("--lan", "also serve guests on the local network, over HTTPS"),
            .value("--port", "PORT", "loopback TCP port for your own page (default: any)"),
            .value("--expires", "TIME", "how long the links are valid (default: 12h)"),
            .value("--interface", "NAME", "serve guests only on this network interface"),
        ] + guestOptions + [jsonOption],
        body: WebCommand.run
    ),
    CommandSpecification(
        name: "up",
        group: .room,
        summary: "start a node, and create or resume a room",
        discussion: [
            "The node runs until Ctrl-C or 'huddle down'. It resumes the stored room that --room "
                + "names, or else the latest one. If there is none, it creates the room.",
            "Every side of a partition carries messages and files, but only the primary side takes "
                + "writes; see 'huddle policy --help'. The node hands that role over to the other "
                + "members when it stops, and before its machine sleeps.",
            "If a room has servers, only they vote and lead, so other machines can come and go. "
                + "Writes and locks work while more than half of the servers are up. Use one, three or five.",
            "With --join-file, the node joins only if it has no room with others, so the command can "
                + "be repeated; with --detach, also while the node is running.",
            "With --resume, the command describes the wanted state and is safe to repeat. "
                + "With --join-file it waits until the "
                + "inviter is there. If the node already runs that way it exits with 0, and otherwise "
                + "with 2, naming the options that differ.",
            "The node remembers --interface, --loopback and --accept none for its later starts. "
                + "To end such a limit, give --interface all or --accept ask.",
            "See 'huddle fault --help' for the syntax of --fault.",
        ],
        examples: [
            "huddle up --detach",
            "huddle up --detach --resume --server --room office",
            "huddle up --room kitchen --name anna",
        ],
        options: [
            .value("--room", "NAME", "resume or create the room with this name"),
            .flag("--resume", "keep a running node that fits the options"),
            .value(
                "--policy",
                "POLICY",
                "with --room: majority (default) or available",
                choices: ["available", "majority"]
            ),
            .value(
                "--survivor",
                "TIME",
                "with --room: let any side write after this time, such as 30s"
            ),
            .flag("--server", "be one of the room's servers, now and at later starts"),
            .flag("--no-server", "stop being a server"),
            .value("--name", "NAME", "set and remember the display name (default: user@host)"),
            .value(
                "--join-file",
                "FILE",
                "join with the link or code in this file, unless in a room"
            ),
            atOption("also look for members or the inviting node here"),
            portOption,
            interfaceOption,
            .value("--fault", "TEXT", "inject faults into outgoing packets", repeatable: true),
            .value("--metrics", "ADDRESS", "serve OpenMetrics at this local port or IP:PORT"),
            .value(
                "--accept",
                "POLICY",
                "receive files: none, ask (default) or all",
                choices: ["none", "ask", "all"]
            ),
            .value(
                "--accept-dir",
                "DIR",
                "where received files go (default: Huddle in your download folder)"
            ),
            .value("--group", "NAME", "let the accounts in this group use the control socket"),
            .flag("--no-notify", "raise no desktop notifications for offers and invitations"),
            .flag("--detach", "run in the background; return when the node is ready"),
            .flag("--ephemeral", "keep the room's values in memory only"),
            .flag("--no-room", "start without a room and wait for 'huddle join'"),
            .flag("--loopback", "use only the loopback interface"),
            jsonOption,
            .value("--ready-descriptor", "N", "write one JSON line there when ready", hidden: true),
            .value("--parent", "PID", "end when this parent process ends", hidden: true),
        ],
        body: UpCommand.run
    ),
    CommandSpecification(
        name: "invite",
        group: .room,
        summary: "create, list or revoke invitations",
        discussion: [
            "The code and the link are one invitation. It ends after its uses or its time, after "
                + "5 wrong guesses, or when the node stops. With --expires, the link outlasts a "
                + "restart, but the code does not. A node can have 64 open.",
            "--list shows a used invitation as 'retry only' while its guest may still need it.",
        ],
        examples: ["huddle invite --uses 20 --expires 2h --link-file link.txt"],
        options: [
            .value("--uses", "N", "the number of guests, up to 1000 (default: 1)"),
            .value("--expires", "TIME", "how long it lasts, up to 30d (default: 10min)"),
            .flag("--temporary", "its guests are members only while they run, as containers are"),
            .value("--link-file", "FILE", "save the link in a file that only you can read"),
            .flag("--link", "print only the link"),
            .flag("--code", "print only the code"),
            .flag("--wait", "wait until all guests have joined"),
            .flag("--list", "list the open invitations"),
            .value("--revoke", "NUMBER|CODE|LINK", "cancel one invitation"),
            .flag("--close", "cancel all open invitations"),
            jsonOption,
        ],
        body: InviteCommand.run
    ),
    CommandSpecification(
        name: "join",
        group: .room,
        operands: "CODE|LINK",
        summary: "join a room with an invitation code or link",
        discussion: [
            "The inviting node is found by multicast on the local network. Where multicast "
                + "is blocked, use the link or --at. To keep the invitation out of the process "
                + "list, use --link-file or --link-fd, or omit the argument to be prompted.",
            "In a room, --at without an invitation reconnects to a member at that address.",
        ],
        examples: [
            "huddle join 07-4K9QXMC",
            "huddle join 07-4K9QXMC --at ada.example.org",
            "huddle join --link-file ~/link.txt",
        ],
        operandCount: 0...10,
        options: [
            atOption("also look for the inviting node here"),
            .value("--link-file", "FILE", "read the link or code from a file"),
            .value("--link-fd", "N", "read the link or code from a file descriptor"),
            jsonOption,
        ],
        body: JoinCommand.run
    ),
    CommandSpecification(
        name: "status",
        group: .room,
        summary: "show the node, its room, members and sessions",
        options: [jsonOption],
        body: StatusCommand.run
    ),
    CommandSpecification(
        name: "peers",
        group: .room,
        summary: "show each peer's address, round-trip time and loss",
        options: [jsonOption],
        body: PeersCommand.run
    ),
    CommandSpecification(
        name: "doctor",
        group: .room,
        summary: "check the network and the node, and suggest fixes",
        discussion: [
            "Checks interfaces, multicast, the firewall, socket buffers, versions and the path to "
                + "each peer. Exits with 1 if it finds a problem; warnings do not change the status."
        ],
        options: [jsonOption],
        body: DoctorCommand.run
    ),
    CommandSpecification(
        name: "sessions",
        group: .activities,
        summary: "list the room's sessions and their participants",
        options: [jsonOption],
        body: SessionsCommand.run
    ),
    CommandSpecification(
        name: "start",
        group: .activities,
        operands: "IDENTIFIER [KEY=VALUE...]",
        summary: "start a SharePlay activity",
        discussion: [
            "IDENTIFIER is the activityIdentifier of a SharePlay program. Each KEY=VALUE "
                + "sets a text field of the activity; use --payload for other types and nested "
                + "values. The session is offered to programs in the room that listen for this "
                + "activity. If a different activity is running, it ends."
        ],
        examples: [
            "huddle start org.example.quiz topic=rivers --title 'Quiz night'",
            "huddle start org.example.quiz --payload quiz.json",
        ],
        operandCount: 1...64,
        options: [
            .value("--title", "TITLE", "title shown to members, at most 256 bytes"),
            .value("--payload", "FILE", "read the activity as JSON; - reads stdin"),
            jsonOption,
        ],
        body: StartCommand.run
    ),
    CommandSpecification(
        name: "open",
        group: .activities,
        operands: "[SESSION]",
        summary: "open an activity's fallback URL in the browser",
        discussion: [
            "An activity can provide a URL for members who do not have its program. This "
                + "command shows the URL and, after confirmation, opens it with xdg-open. The URL "
                + "comes from another member, so check it first. Only https URLs are opened.",
            "SESSION is an activity identifier or a prefix of a session ID. It is optional "
                + "if only one session has a URL.",
        ],
        operandCount: 0...1,
        options: [.flag("--yes", "do not ask for confirmation"), jsonOption],
        body: OpenCommand.run
    ),
    CommandSpecification(
        name: "notices",
        group: .activities,
        operands: "[accept|decline [NUMBER]]",
        summary: "list notices, or answer an invitation to an activity",
        discussion: [
            "Without arguments, lists recent notices. 'accept' and 'decline' answer the "
                + "invitation with that NUMBER, or the latest one. The activity starts when the "
                + "first member accepts."
        ],
        operandCount: 0...2,
        verbs: ["accept", "decline"],
        options: [jsonOption],
        body: NoticesCommand.run
    ),
    CommandSpecification(
        name: "chat",
        group: .sharing,
        operands: "[TEXT]",
        summary: "send a message to the room, or chat interactively",
        discussion: [
            "With TEXT, sends the message and reports who received it. It waits up to 30 s, "
                + "or 5 s if a member is away. Without TEXT, prints incoming messages and sends "
                + "each line you type, until Ctrl-D or Ctrl-C. Exits with status 4 if any "
                + "member missed a message. A program that is present but has no chat, such as a "
                + "game, does not count.",
            "A message holds 8192 bytes, and blank lines are skipped. A conversation begins with "
                + "the last 200 messages that this node has seen.",
        ],
        examples: ["huddle chat 'dinner is ready'"],
        operandCount: 0...1,
        options: [jsonOption],
        body: ChatCommand.run
    ),
    CommandSpecification(
        name: "publish",
        group: .sharing,
        operands: "CHANNEL [TEXT]",
        summary: "send messages to the subscribers of a channel",
        discussion: [
            "Sends TEXT, or else each line of standard input, waits until the subscribers on other "
                + "members have read it, and reports who did. A slow subscriber slows the command down. "
                + "A member without one gets nothing. A message holds 16 MiB less 17 bytes.",
            "Exits with status 4 if a member could not be reached, or if one that --to names did not "
                + "read every message. The fast lane takes messages of about 18 kB, may lose them, and confirms none.",
        ],
        examples: [
            "huddle publish scores 'ada 3'", "huddle publish photos --raw --to bob < cat.jpg",
        ],
        operandCount: 1...2,
        options: [
            .flag("--raw", "send all of standard input as one message"),
            .value("--to", "NAME", "send only to this member", repeatable: true),
            channelSessionOption, channelLaneOption, jsonOption,
        ],
        body: PublishCommand.run
    ),
    CommandSpecification(
        name: "subscribe",
        group: .sharing,
        operands: "CHANNEL",
        summary: "print the messages that other members send on a channel",
        discussion: [
            "Prints each message and a newline. It receives what is published after its line "
                + "'subscribed' on standard error. On a terminal, control characters are escaped.",
            "With --json, each line has 'from', 'fingerprint' and 'payload'. A payload that is not "
                + "UTF-8 is in Base64, and 'encoding' says so.",
            "With --prefix, it gets every channel whose name begins with CHANNEL. Each line then begins with the channel "
                + "and a tab, or has 'channel' with --json.",
            "A slow subscriber makes publishers wait. With --newest, it skips messages instead, and reports how many.",
            "After --timeout, it exits with 4 if it has had no message, or fewer than --count. It also ends when its "
                + "output is closed.",
        ],
        examples: [
            "huddle subscribe scores --json", "huddle subscribe photos --raw --count 1 > cat.jpg",
            "huddle subscribe robot/ --prefix --newest 10",
        ],
        operandCount: 1...1,
        options: [
            .value("--count", "N", "exit after N messages"),
            .value("--timeout", "TIME", "exit after this time"),
            .flag("--local", "also receive what is published on this node"),
            .value("--newest", "N", "keep only the newest N unread messages"),
            .flag("--prefix", "receive all channels that begin with CHANNEL"),
            .flag("--raw", "do not add a newline after each message"),
            channelSessionOption,
            .value(
                "--lane",
                "LANE",
                "only reliable or only fast (default: both)",
                choices: ["reliable", "fast"]
            ),
            jsonOption,
        ],
        body: SubscribeCommand.run
    ),
    CommandSpecification(
        name: "channels",
        group: .sharing,
        summary: "list the channels, with their subscribers and rates",
        discussion: [
            "Lists each channel that a member in reach subscribes to, or has published on in the last ten seconds. "
                + "A name that ends in '...' is a prefix. Rates count what is published through nodes, and not what Swift programs send."
        ],
        examples: ["huddle channels"],
        options: [jsonOption],
        body: ChannelsCommand.run
    ),
    CommandSpecification(
        name: "send",
        group: .sharing,
        operands: "FILE|DIR...",
        summary: "send files and folders to the room",
        discussion: [
            "The node serves the files from where they are, and receivers serve each other. The "
                + "command waits until every member has received or declined them; after Ctrl-C, they stay "
                + "on offer. It exits with 1 if a transfer fails, and with 4 if a recipient is unreachable. "
                + "'-' or /dev/stdin sends the standard input."
        ],
        examples: [
            "huddle send photos/ notes.txt", "huddle send film.mkv --to bob",
            "tar -c src | huddle send - --name src.tar",
        ],
        operandCount: 1...Int.max,
        options: [
            .value("--to", "NAME", "send only to this member", repeatable: true),
            .value("--name", "NAME", "the file name for '-' (default: stdin)"),
            .flag("--no-wait", "return once the files are on offer"),
            jsonOption,
        ],
        body: SendCommand.run
    ),
    CommandSpecification(
        name: "files",
        group: .sharing,
        operands: "[list|get|accept|decline|rm] [ID...]",
        summary: "list, receive, decline or withdraw files",
        discussion: [
            "'get' receives files and shows the progress; 'accept' does so in the background. "
                + "'decline' refuses or cancels them, and 'rm' withdraws them from the room for "
                + "everyone. A name stands for its newest offer. Existing files are never overwritten.",
            "'get ID DIR' is short for 'get ID --into DIR'. A second word that names an offer, or "
                + "has the first one's extension, counts as a file unless such a folder exists.",
        ],
        examples: [
            "huddle files list", "huddle files get a.jpg b.jpg", "huddle files get --all --into .",
        ],
        operandCount: 0...Int.max,
        verbs: ["list", "get", "accept", "decline", "rm"],
        options: [
            .flag("--all", "all offers that are not received or declined; for 'rm', all your own"),
            .value("--into", "DIR", "save the files in this folder"),
            jsonOption,
        ],
        body: FilesCommand.run
    ),
    CommandSpecification(
        name: "values",
        group: .sharing,
        operands: "get|set|list|delete|watch|export|import|conflicts [WORD...]",
        summary: "read and write the room's shared values",
        discussion: [
            "The forms are 'get KEY', 'set KEY VALUE', 'list', 'delete KEY' and 'watch "
                + "[KEY]'. Every write has a revision. --if-revision, --expect and --if-absent "
                + "make a write conditional: if the condition fails, nothing changes and the exit "
                + "status is 1.",
            "A write that succeeds is final, and a read sees all such writes. On a member that is cut off from the room's "
                + "primary side, both fail after 3 s; the exit status is 4 if the write may still take effect. "
                + "There, --local reads this node's copy, and --mergeable writes to this "
                + "side: a condition then holds only here, and the merge may replace the value. A write by a command "
                + "under 'huddle lock' is always final, and fails once that lock has been lost or released.",
            "'watch' says on standard error when this member is cut off, and when it has caught up again. With --json, "
                + "those lines are the events 'outdated' and 'current'.",
            "'get' exits with 1 if the key has no value. With --default it prints that text and exits with 0 instead, "
                + "so that only a failure to read is an error.",
            "'set --ephemeral' keeps running. The value is deleted when the command ends, and while the node has been "
                + "out of reach for 6 s.",
            "To a pipe or file, 'get' writes the exact bytes and a newline. On a terminal, "
                + "it escapes control characters and shows binary values in hexadecimal.",
            "'export [FILE]' writes the lasting values of all sessions as JSON, by default to standard output. 'import FILE' "
                + "restores them, each session in one step: all or none. '-' is standard input. --session selects one session.",
            "'conflicts' lists values that both sides of a partition changed: the version "
                + "that was kept, the one that was discarded, and their authors. 'conflicts ack "
                + "KEY' dismisses a conflict for all members without changing the value, and 'conflicts ack --all' every one. "
                + "'conflicts export [FILE]' saves them, and importing that file restores the newest losing value of each key, but no deletion.",
        ],
        examples: [
            "huddle values set colour red",
            "huddle values set colour blue --expect red",
            "huddle values export backup.json",
            "huddle values conflicts ack colour",
            "huddle values conflicts export lost.json --ack",
        ],
        operandCount: 1...3,
        verbs: ["get", "set", "list", "delete", "watch", "export", "import", "conflicts"],
        options: [
            .value("--if-revision", "REVISION", "write only if the key has this revision"),
            .value("--expect", "VALUE", "write only if the key has this value"),
            .flag("--if-absent", "write only if the key does not exist"),
            .value(
                "--about",
                "SUBJECT",
                "conflicts ack: value (default), activity, ending, session or machine",
                choices: ["value", "activity", "ending", "session", "machine"]
            ),
            .flag("--all", "conflicts ack: dismiss every conflict"),
            .flag("--ack", "conflicts export: dismiss the conflicts once they are saved"),
            .value("--after", "CURSOR", "conflicts: continue a list that --limit has ended"),
            .flag(
                "--local",
                "read this node's copy without contacting the leader"
            ),
            .flag("--mergeable", "set, delete, import: write even if this member is cut off"),
            .value("--default", "VALUE", "get: print this if the key has no value"),
            .flag("--ephemeral", "set: keep the value only while this command runs"),
            .value("--prefix", "TEXT", "list, watch: only the keys that begin with this"),
            .value("--limit", "N", "list, conflicts: only the first N"),
            .flag("--initial", "watch: begin with the present values"),
            .flag("--replace", "import: also delete the values that the file lacks"),
            .flag("--no-newline", "get: do not add a newline after the value"),
            .value("--session", "NAME", "use another session's values (default: room)"),
            jsonOption,
        ],
        body: ValuesCommand.run
    ),
    CommandSpecification(
        name: "lock",
        group: .sharing,
        operands: "NAME -- COMMAND...",
        summary: "run a command on one member at a time",
        discussion: [
            "Waits for the lock, runs the command, and exits with its status. Waiters are served in order, "
                + "and only on the room's primary side. HUDDLE_LOCK_TOKEN has a number that grows with each grant.",
            "The command's writes to the room's values fail once the lock has been lost or released; HUDDLE_FENCE "
                + "carries that to its children.",
            "Signals are passed on to the command. If it ends because of one, the processes that it has started "
                + "are ended before the lock passes on. After a normal exit, 'huddle lock' returns, and they keep the lock "
                + "until they end. With --close, they run on without it.",
            "If the lock is lost or 'huddle lock' gets SIGKILL, all these processes get SIGTERM, and SIGKILL within "
                + "a second. Exits with 4 after a loss or the timeout. A free lock is granted even with '--timeout 0s'.",
        ],
        examples: [
            "huddle lock backup -- ./backup.sh", "huddle lock deploy --timeout 30s -- make deploy",
        ],
        operandCount: 2...Int.max,
        options: [
            .value("--timeout", "TIME", "give up if the lock is still taken after this time"),
            .value(
                "--conflict-exit-code",
                "CODE",
                "exit quietly with this code if it is still taken"
            ),
            .flag(
                "--close",
                "release the lock when the command exits, despite background processes"
            ),
            .value("--kill-after", "TIME", "time for a stopped command's children (default: 30s)"),
            .value("--session", "NAME", "use another session's locks (default: room)"),
            .value(
                "--supervise",
                "DESCRIPTORS",
                "run the command for another 'huddle lock'",
                hidden: true
            ),
        ],
        body: LockCommand.run
    ),
    CommandSpecification(
        name: "locks",
        group: .sharing,
        summary: "list the holders of locks, and who is waiting",
        examples: ["huddle locks"],
        options: [jsonOption],
        body: LocksCommand.run
    ),
    CommandSpecification(
        name: "policy",
        group: .room,
        operands: "[majority|available]",
        summary: "show or change which sides of a partition take writes",
        discussion: [
            "With 'majority', the default, only the primary side takes writes, so its answers are "
                + "final. That is the side with more than half of the voters; rank breaks a tie. With "
                + "'available', every side takes writes, and they are merged when the sides reconnect.",
            "Only a node on the primary side can change the policy. The change applies to all members; "
                + "one that is away follows it when it returns.",
        ],
        examples: ["huddle policy", "huddle policy available"],
        operandCount: 0...1,
        verbs: ["majority", "available"],
        options: [
            .value("--survivor", "TIME", "with majority: let any side write after this time"),
            jsonOption,
        ],
        body: PolicyCommand.run
    ),
    CommandSpecification(
        name: "adopt",
        group: .room,
        summary: "make this side of a partition the primary side",
        discussion: [
            "Use this when the missing members will not return, and this side is not "
                + "primary. If they do return, the sides "
                + "merge and theirs takes precedence; 'huddle values conflicts' lists the "
                + "conflicts. Exits with status 4 if this side is not primary after 12 s."
        ],
        options: [jsonOption],
        body: AdoptCommand.run
    ),
    CommandSpecification(
        name: "remove",
        group: .room,
        operands: "MEMBER",
        summary: "remove a member and its programs from the room",
        discussion: [
            "MEMBER is a name, a fingerprint or at least 4 characters of one; 'huddle peers' lists "
                + "them. It need not be online. The room gets a new secret, and all open invitations "
                + "are closed. Only a new invitation brings the member back."
        ],
        examples: ["huddle remove bob"],
        operandCount: 0...13,
        options: [
            .flag("--unlisted", "in a room from before rosters, shut out keys that are not listed"),
            jsonOption,
        ],
        body: RemoveCommand.run
    ),
    CommandSpecification(
        name: "leave",
        group: .room,
        summary: "leave the room permanently; the node keeps running",
        discussion: [
            "The node forgets the room's secret. It deletes the room's values, logs and state machines only "
                + "if another member with a disk confirms the departure. Otherwise it keeps them for 'huddle recover'."
        ],
        options: [jsonOption],
        body: LeaveCommand.run
    ),
    CommandSpecification(
        name: "recover",
        group: .room,
        operands: "[ID|NAME]",
        summary: "list the rooms that 'huddle leave' has kept, or open one",
        discussion: [
            "The recovered room has its values, logs and state machines, a new secret, and no other member. "
                + "If its former members still run the room, join them with a new invitation instead; "
                + "otherwise both rooms grant the same locks."
        ],
        examples: ["huddle recover", "huddle recover kitchen"],
        operandCount: 0...1,
        options: [jsonOption],
        body: RecoverCommand.run
    ),
    CommandSpecification(
        name: "down",
        group: .room,
        summary: "stop the node; 'huddle up' resumes its room",
        options: [jsonOption],
        body: DownCommand.run
    ),
    CommandSpecification(
        name: "fault",
        group: .testing,
        operands: "set|remove|clear|list [TEXT|NUMBER]",
        summary: "inject loss, delay or partitions into the running node",
        discussion: [
            "TEXT combines these settings, separated by spaces: loss 5%, loss_burst 3, "
                + "delay 20ms, rtt 40ms, jitter 5ms, duplicate 1%, reorder 2%, corrupt 1%, rate "
                + "10Mbit/s, trace FILE, queue 25pkt, police 10Mbit/s burst 60kB, outage 5ms every 100ms, "
                + "slot 1ms 4ms, mtu 1280B, down. The syntax of tc-netem also works.",
            "Conditions affect outgoing packets only, and a partition both directions, unless "
                + "--direction is given. Partitions apply first, and otherwise the newest "
                + "matching rule. 'list' shows each rule's number, and its requested and "
                + "realized effects.",
            "PEER is a name, a fingerprint or its prefix, an address, or a port. A rule for a "
                + "name or fingerprint follows that node to any address.",
        ],
        examples: [
            "huddle fault set 'loss 5% delay 20ms'",
            "huddle fault set 'rtt 100ms' --to bob --direction both --for 1min",
            "huddle fault set --partition bob",
            "huddle fault clear",
        ],
        operandCount: 1...64,
        verbs: ["set", "remove", "clear", "list"],
        options: [
            .value("--to", "PEER", "affect only the link to this peer", repeatable: true),
            .value("--partition", "PEER", "drop all packets to and from PEER", repeatable: true),
            directionOption,
            .value("--for", "TIME", "remove the rule after this time, such as 30s"),
            jsonOption,
        ],
        body: FaultCommand.run
    ),
    CommandSpecification(
        name: "ping",
        group: .testing,
        operands: "PEER",
        summary: "measure round-trip time and loss to a member",
        discussion: [
            "Prints each reply, then percentiles, jitter and loss. Times count from when a "
                + "probe was due, so a stall shows in every probe that it delays. A probe is lost "
                + "after 3 s on the fast lane and 30 s on the reliable lane. PEER must run 'huddle "
                + "up'. Probes that a sender drops are counted apart from loss. Exits with status 4 "
                + "if there is no reply."
        ],
        examples: ["huddle ping bob --lane fast --count 500 --interval 10ms"],
        operandCount: 1...1,
        options: [
            .value("--count", "N", "number of probes (default: 10)"),
            .value("--interval", "TIME", "time between probes (default: 200ms)"),
            .value("--size", "BYTES", "size of each probe and reply (default: 64)"),
            .value("--lane", "LANE", "reliable (default) or fast", choices: ["reliable", "fast"]),
            csvOption, jsonOption,
        ],
        body: PingCommand.run
    ),
    CommandSpecification(
        name: "perf",
        group: .testing,
        operands: "PEER",
        summary: "measure goodput and latency under load to a member",
        discussion: [
            "Fills the link with reliable messages. For each second and in total, prints what "
                + "the receiver read, what the sender retransmitted, and the round-trip time of "
                + "small messages on another channel. PEER must run 'huddle up'. Only one run at a "
                + "time can fill a link in one direction."
        ],
        examples: ["huddle perf bob --seconds 5 --reverse"],
        operandCount: 1...1,
        options: [
            .value("--seconds", "N", "duration (default: 10)"),
            .flag("--reverse", "let the peer send"),
            csvOption, jsonOption,
        ],
        body: PerfCommand.run
    ),
    CommandSpecification(
        name: "top",
        group: .testing,
        summary: "show peers, rates, the leader and faults every second",
        options: [.value("--count", "N", "exit after this many updates")],
        body: TopCommand.run
    ),
    CommandSpecification(
        name: "lab",
        group: .testing,
        operands: "exec|sweep|new|check|run|hunt|judge|diff|relay [ARGUMENT...]",
        summary: "run latency and loss experiments",
        discussion: [
            "'exec CONDITIONS -- COMMAND' runs a command, or else your shell, behind a link with these conditions "
                + "in each direction. The command reaches what this machine can, including its servers on "
                + "localhost, and keeps its terminal and exit status.",
            "'sweep' measures both lanes between two nodes, for each combination of --loss and "
                + "--rtt. 'new FILE' creates an experiment file, 'check FILE' validates one, and "
                + "'run FILE' performs it. 'diff DIR DIR' compares two results. The exit status "
                + "is 3 if an expectation fails, and 1 if the requested faults did not happen.",
            "'hunt FILE' runs an experiment with new random 'faults' until it fails. It then shrinks the "
                + "schedule, writes smallest.json5 and a report, and exits with 3.",
            "'judge set FILE' and 'judge register FILE' apply a built-in checker to a saved history, and exit with "
                + "3 if its operations contradict each other.",
            "With --backend namespaces, each node is a host of its own, and faults also affect the sockets that "
                + "programs open themselves. This needs no root, but exits with 77 where user namespaces are forbidden.",
            "If both experiments have 'repeat', 'diff' compares the means over their seeds, and "
                + "--fail-over applies only to a change whose whole confidence interval exceeds it.",
            "'relay' forwards any program's datagrams from --listen to --to, and the replies back. Both take "
                + "IP:PORT, or a port on loopback. The conditions apply in both directions unless "
                + "--direction is given; 'out' leads to the server. On Ctrl-C, it prints the "
                + "requested and realized effects.",
            "'agent' is the process that 'run' starts for each node, and 'hosts' serves the pytest fixture 'lab'.",
        ],
        examples: [
            "huddle lab exec 'rtt 80ms loss 2% rate 5Mbit/s' -- curl http://localhost:8000/",
            "huddle lab sweep --loss 0%,5%,20% --rtt 10ms,100ms --out results",
            "huddle lab run first.json5 --backend ssh --hosts ada,bob",
            "huddle lab hunt counter.json5 --allow-programs --for 5min",
            "huddle lab relay --listen 9000 --to 2112 --fault 'rtt 80ms loss 2%'",
        ],
        operandCount: 1...Int.max,
        verbs: [
            "exec", "sweep", "new", "check", "run", "hunt", "judge", "diff", "relay", "agent",
            "hosts",
        ],
        options: [
            .value("--out", "DIR", "write the results and report.html to this folder"),
            .flag("--pcap", "also write each node's decrypted packets to that folder"),
            .flag("--allow-programs", "run, hunt: let the file start the commands that it names"),
            .value(
                "--seed",
                "N",
                "seed of the faults (default: the file's, or 1; exec, hunt: random)"
            ),
            .value("--runs", "N", "hunt: stop after this many runs have passed (default: 100)"),
            .value("--for", "TIME", "hunt: search for this long instead"),
            .value("--jobs", "N", "hunt: runs at a time (default: as the machine keeps up)"),
            .value(
                "--backend",
                "NAME",
                "simulated (default), processes, namespaces or ssh",
                choices: ["simulated", "processes", "namespaces", "ssh"]
            ),
            .value("--hosts", "LIST", "ssh: the hosts that the nodes are assigned to in turn"),
            .value("--remote-huddle", "PATH", "ssh: the program on those hosts (default: huddle)"),
            .value("--ssh-config", "FILE", "ssh: use this configuration file"),
            .value("--loss", "LIST", "sweep: loss in each direction (default: 0%,5%,20%)"),
            .value("--rtt", "LIST", "sweep: round-trip times (default: 10ms,100ms)"),
            .value("--rate", "LIST", "sweep: link rates (default: 10Mbit/s)"),
            .value("--duration", "TIME", "sweep: length of each run (default: 15s; with TCP, 20s)"),
            .value(
                "--compare",
                "tcp[:NAME]",
                "sweep: also measure TCP, with this congestion control"
            ),
            .value("--fail-over", "PERCENT", "diff: exit with 3 if a metric changes by more"),
            .flag("--strict", "diff: also fail if that is inconclusive, and ignore improvements"),
            .value("--metrics", "LIST", "diff: only these metrics decide, as in fast.loss,bulk"),
            .value("--listen", "ADDRESS", "relay: where clients send"),
            .value("--to", "ADDRESS", "relay: the server"),
            .value("--fault", "TEXT", "relay: conditions, as for 'huddle fault'", repeatable: true),
            directionOption,
            .flag("--remote", "agent: listen on the network", hidden: true),
            jsonOption,
        ],
        isOfNode: false,
        body: LabCommand.run
    ),
    CommandSpecification(
        name: "keys",
        group: .room,
        operands: "[new|path|verify FINGERPRINT]",
        summary: "show, create or verify identity keys",
        discussion: [
            "Without arguments, prints this node's fingerprint. 'path' prints the location "
                + "of the key file. 'new' creates the file, but never replaces one. 'verify' "
                + "checks whether a full fingerprint belongs to a member of the room, and remembers "
                + "it for that member's name."
        ],
        operandCount: 0...14,
        verbs: ["new", "path", "verify"],
        options: [jsonOption],
        body: KeysCommand.run
    ),
    CommandSpecification(
        name: "sim",
        group: .testing,
        summary: "run deterministic fault-injection simulations",
        discussion: [
            "Runs the protocol in virtual time and checks its invariants. The same seed "
                + "always produces the same run. Choose one of --seeds, --replay, --scenario, "
                + "--script, --explore and --figures.",
            "The seed chooses the room size, policy and duration unless you set them. With "
                + "'--layer consensus', --time covers the whole run including recovery, and "
                + "defaults to 120s. '--shrink 0s' turns minimizing off.",
            "The manual's page Simulating Huddle's protocols describes scenario and script files.",
            "Exits with 1 if an invariant or a scenario fails, and with 2 for an invalid "
                + "file.",
        ],
        examples: [
            "huddle sim --seeds 1..500",
            "huddle sim --replay 42",
            "huddle sim --scenario failover.txt",
        ],
        options: [
            .value("--seeds", "A..B", "run seeds A to B, or a single seed"),
            .value("--replay", "SEED", "run one seed and print every event"),
            .value("--scenario", "FILE...", "run scenario files, or the .txt files in a folder"),
            .value("--script", "FILE", "run the script that a failure printed; - reads stdin"),
            .flag("--explore", "search all event orders in a room of 2 or 3 nodes"),
            .flag("--figures", "measure failover, merge and join times"),
            .value("--nodes", "N", "room size, 1 to 64 (default: chosen by the seed)"),
            .value("--time", "TIME", "duration of the fault phase, such as 20s"),
            .value(
                "--policy",
                "POLICY",
                "available, majority, or survivor (majority with a 5s timeout)",
                choices: ["available", "majority", "survivor"]
            ),
            .value(
                "--layer",
                "LAYER",
                "consensus, transport, daemon, office, apps or merges (default: engine)",
                choices: ["engine", "consensus", "transport", "daemon", "office", "apps", "merges"]
            ),
            .value("--shrink", "TIME", "time limit for minimizing a failure (default: 60s)"),
            .flag("--long", "with --scenario: include a folder's long scenarios"),
            .flag("--rewrite", "with --scenario: update the recorded transcripts"),
            .value("--depth", "N", "with --explore: search depth, 1 to 40 (default: 12)"),
            .value("--states", "N", "with --explore: state limit (default: 1000000)"),
            .value("--trials", "N", "with --figures: trials per figure (default: 1000)"),
            .value("--jobs", "N", "number of threads (default: one per core)"),
            .flag("--first", "stop at the first failure"),
            .flag("--json", "with --seeds, --scenario or --figures: print JSON lines"),
        ],
        isOfNode: false,
        allowsOverrides: true,
        body: SimCommand.run
    ),
    CommandSpecification(
        name: "bench",
        group: .testing,
        operands: "BENCHMARK",
        summary: "run a benchmark",
        discussion: [
            "failover: repeatedly kills the leader of a room of processes with SIGKILL, and "
                + "measures the time to the next accepted write. The Kolmogorov-Smirnov distance "
                + "compares the result with the simulator: 0 is identical, 1 is disjoint.",
            "coding: the message codec, compared with JSON; best of several rounds.",
            "activities: GroupActivities on loopback, compared with Session.send.",
            "bulk, messages, fast, ping: throughput and round-trip time between two nodes "
                + "on loopback, compared with plain UDP in the same run.",
            "thin, lossy: latency of a low-rate stream and bulk throughput under loss, on "
                + "simulated links; lossy also measures loopback.",
            "grid: congestion control on 160 simulated links, alone and with competing "
                + "flows, and behind 36 policers. Takes several minutes.",
            "handshake, memory, fanout: time to the first byte, memory per connection, and "
                + "the cost of sending to 2, 8, 32 and 63 peers.",
            "tcp: bulk transfer over a rate-limited 20 ms link between network namespaces: "
                + "alone, against TCP CUBIC (also at 2 ms), and after a tenfold drop in rate. "
                + "Needs ip, tc, and root or 'unshare -Urn'.",
            "soak: 64 loopback connections that are continually replaced. Checks that every "
                + "message arrives once and in order, and reports memory use.",
            "playback: synchronization of two to five headless viewers, measured at their "
                + "players. Needs mpv and ffmpeg.",
            "swarm: 100 MB to seven nodes with 100 Mbit/s uplinks, compared with one TCP transfer, and "
                + "the latency of a 60 Hz stream beside it. Needs the same as tcp.",
            "machine: commands of a state machine with 500 kB on three durable nodes, compared with value "
                + "writes. Reports memory and disk use, and checks a late join and a restart.",
        ],
        examples: ["huddle bench failover --nodes 3,5 --trials 100", "huddle bench coding --json"],
        operandCount: 1...1,
        verbs: BenchCommand.verbs,
        options: [
            .value(
                "--nodes",
                "N,N",
                "failover: room sizes (default: 3,5,16); playback: viewers (3)"
            ),
            .value(
                "--trials",
                "T",
                "number of trials (default: failover 20, playback 10)"
            ),
            .value("--loss", "P", "packet loss in percent (default: 0)"),
            .flag("--silent", "failover: freeze the leader, as if its host had lost power"),
            .flag("--keep", "keep the nodes' temporary folder and logs"),
            .value(
                "--seconds",
                "S",
                "duration (default: 3; tcp 20 per row, soak 600, playback 20)"
            ),
            .value("--rate", "M", "tcp, swarm: link rate in Mbit/s (default: 100; tcp also 10)"),
            .flag("--journal", "activities: transfer a 100 MB attachment"),
            jsonOption,
        ],
        isOfNode: false,
        body: BenchCommand.run
    ),
    CommandSpecification(
        name: "help",
        group: .start,
        operands: "[COMMAND]",
        summary: "list the commands, or describe one",
        operandCount: 0...1,
        options: [
            .value(
                "--format",
                "FORMAT",
                "print the reference (man, markdown) or completions (bash, zsh, fish)",
                choices: HelpCommand.formats.keys.sorted()
            )
        ],
        isOfNode: false,
        body: HelpCommand.run
    ),
]
