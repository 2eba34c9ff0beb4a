-- A Wireshark dissector for Huddle's datagrams, and for the frames in the captures of `huddle lab run --pcap`.
-- There, the second byte of a DATA header is the size of the tag, and the frames are in the clear.

local huddle = Proto("huddle", "Huddle")

local types = {
    [0x01] = "HELLO", [0x02] = "RETRY", [0x03] = "HS1", [0x04] = "HS2", [0x05] = "HS3", [0x10] = "DATA",
    [0x20] = "BEACON", [0x21] = "INVITE-BEACON", [0x22] = "PROBE", [0x23] = "INTRODUCTION", [0x24] = "LOBBY",
}
local sizes = {
    [0x01] = 192, [0x02] = 64, [0x03] = 192, [0x04] = 168, [0x05] = 208, [0x20] = 96, [0x21] = 64, [0x22] = 64,
    [0x23] = 192, [0x24] = 256,
}

local fields = {
    type = ProtoField.uint8("huddle.type", "Type", base.HEX, types),
    version = ProtoField.uint8("huddle.version", "Protocol version"),
    mode = ProtoField.uint8("huddle.mode", "Mode", base.DEC, { "member", "link", "code" }),
    sender = ProtoField.uint32("huddle.sender", "Sender index", base.HEX),
    receiver = ProtoField.uint32("huddle.receiver", "Receiver index", base.HEX),
    counter = ProtoField.uint64("huddle.counter", "Packet number"),
    body = ProtoField.bytes("huddle.body", "Body"),
    encrypted = ProtoField.bytes("huddle.encrypted", "Encrypted frames"),
    tag = ProtoField.bytes("huddle.tag", "Authentication tag"),
    verdict = ProtoField.string("huddle.verdict", "Fault verdict"),
    frame = ProtoField.string("huddle.frame", "Frame"),
    data = ProtoField.bytes("huddle.data", "Data"),
    flags = ProtoField.uint8("huddle.flags", "Flags", base.HEX),
    machine = ProtoField.uint8("huddle.machine", "Machine", base.DEC,
        { "consensus", "clock", "directory", "directory query", "roster digest" }),
    class = ProtoField.uint8("huddle.class", "Class", base.DEC,
        { [0] = "control", "fast", "high", "normal", "low", "background" }),
    reason = ProtoField.uint8("huddle.reason", "Reason", base.DEC,
        { "leaving", "room full", "superseded", "evicted", "protocol error", "idle", "replaced" }),
    index = ProtoField.uint8("huddle.index", "Index"),
    parts = ProtoField.uint8("huddle.parts", "Parts"),
}
for name in ([[channel sequence total offset key largest delay first gap length count next final limit
    setting value mask shape identifier]]):gmatch("%a+") do
    fields[name] = ProtoField.uint64("huddle." .. name, (name:gsub("^%a", string.upper)))
end
huddle.fields = fields

local malformed = ProtoExpert.new("huddle.malformed", "Invalid frame", expert.group.MALFORMED, expert.severity.ERROR)
huddle.experts = { malformed }
local comment = Field.new("frame.comment")

-- Reads the fields of one frame into a tree, and raises an error at the end of the packet.
local Reader = {}
Reader.__index = Reader

function Reader:take(count)
    assert(count <= self.limit - self.offset)
    self.offset = self.offset + count
    return self.buffer(self.offset - count, count)
end

function Reader:byte(name)
    local range = self:take(1)
    self.tree:add(fields[name], range)
    return range:uint()
end

function Reader:bytes(count)
    if count > 0 then self.tree:add(fields.data, self:take(count)) end
end

function Reader:varint(name)
    assert(self.offset < self.limit)
    local first = self.buffer(self.offset, 1):uint()
    local range = self:take(({ 1, 2, 4, 8 })[math.floor(first / 64) + 1])
    local value = UInt64(first % 64)
    for index = 1, range:len() - 1 do value = value * 256 + range(index, 1):uint() end
    self.tree:add(fields[name], range, value)
    return value:tonumber()
end

function Reader:varints(names)
    for name in names:gmatch("%a+") do self:varint(name) end
end

function Reader:blob() self:bytes(self:varint("length")) end

function Reader:list(names)
    for _ = 1, self:varint("count") do self:varints(names) end
end

local frames = {
    [0x00] = { "PAD", function(r)
        while r.offset < r.limit and r.buffer(r.offset, 1):uint() == 0 do r.offset = r.offset + 1 end
    end },
    [0x01] = { "AUTH", function(r) r:bytes(112) end },
    [0x02] = { "PATH_CHALLENGE", function(r) r:bytes(16) end },
    [0x03] = { "PATH_RESPONSE", function(r) r:bytes(16) end },
    [0x04] = { "CLOSE", function(r) r:byte("reason"); r:blob() end },
    [0x05] = { "GRANT", function(r) r:bytes(68) end },
    [0x06] = { "ADDRESSES", function(r) r:varint("sequence"); r:bytes(18 * r:varint("count")) end },
    [0x10] = { "PING", function() end },
    [0x11] = { "ACK", function(r)
        r:varints("largest delay")
        local ranges = r:varint("count")
        r:varint("first")
        for _ = 1, ranges do r:varints("gap length") end
    end },
    [0x13] = { "SETTINGS", function(r) r:list("setting value") end },
    [0x14] = { "MESSAGE", function(r)
        r:varints(r:byte("flags") % 2 == 1 and "channel sequence total offset" or "channel sequence")
        r:blob()
    end },
    [0x15] = { "FAST", function(r)
        local is_fragment = r:byte("flags") % 2 == 1
        r:varints("channel key sequence")
        if is_fragment then r:byte("index"); r:byte("parts") end
        r:blob()
    end },
    [0x16] = { "CANCEL", function(r) r:varints("channel first count") end },
    [0x17] = { "RESUME", function(r) r:list("channel next") end },
    [0x18] = { "CHANNEL_OPEN", function(r) r:varint("channel"); r:byte("class"); r:blob() end },
    [0x19] = { "CHANNEL_CLOSE", function(r) r:varints("channel final") end },
    [0x1a] = { "WINDOW", function(r) r:varints("channel limit") end },
    [0x1b] = { "WINDOW_ALL", function(r) r:varint("limit") end },
    [0x1c] = { "PARITY", function(r) r:varints("channel sequence mask shape"); r:blob() end },
    [0x20] = { "CONTROL", function(r) r:byte("machine"); r:blob() end },
    [0x21] = { "RELAY", function(r) r:bytes(16); r:blob() end },
    [0x22] = { "PIECE", function(r)
        r:varint("identifier"); r:byte("index"); r:byte("parts"); r:bytes(r.limit - r.offset)
    end },
}
local extension = { "EXTENSION", Reader.blob }

-- Adds the frames between the header and the tag, and returns their names.
local function dissect_frames(buffer, limit, tree)
    local reader, names = setmetatable({ buffer = buffer, offset = 16, limit = limit }, Reader), {}
    while reader.offset < limit do
        local start, code = reader.offset, buffer(reader.offset, 1):uint()
        local frame = frames[code] or code >= 0x80 and extension
        reader.tree = tree:add(fields.frame, reader:take(1), frame and frame[1] or "unknown")
        if not frame or not pcall(frame[2], reader) then
            reader.tree:add_proto_expert_info(malformed)
            break
        end
        reader.tree:set_len(reader.offset - start)
        if code ~= 0 and names[#names] ~= frame[1] then names[#names + 1] = frame[1] end
    end
    return table.concat(names, ", ")
end

local function dissect_data(buffer, tree)
    local tag, length = buffer(1, 1):uint(), buffer:len()
    tree:add_le(fields.receiver, buffer(4, 4))
    tree:add_le(fields.counter, buffer(8, 8))
    local summary = "DATA " .. tostring(buffer(8, 8):le_uint64())
    if tag == 0 or length < buffer:reported_len() then
        if length > 16 then tree:add(fields.encrypted, buffer(16)) end
        return summary
    end
    summary = summary .. ": " .. dissect_frames(buffer, length - tag, tree)
    tree:add(fields.tag, buffer(length - tag))
    return summary
end

local function is_huddle(buffer)
    if buffer:len() < 16 then return false end
    local code, second, length = buffer(0, 1):uint(), buffer(1, 1):uint(), buffer:reported_len()
    if code == 0x10 then
        return (second == 0 or second == 16 or second == 32) and buffer(2, 2):uint() == 0
            and length >= 16 + math.max(second, 16) and buffer(14, 2):uint() == 0
    end
    -- With segmentation offload, a capture on the sending host shows several datagrams as one.
    return sizes[code] ~= nil and length >= sizes[code] and second > 0 and buffer(3, 1):uint() == 0
        and (code >= 0x20 and length == sizes[code] and buffer(4, 4):uint() == 0
            or code < 0x10 and buffer(2, 1):uint() <= 3 and buffer(12, 4):uint() == 0)
end

local function dissect(buffer, packet, root)
    if not is_huddle(buffer) then return false end
    local code, tree = buffer(0, 1):uint(), root:add(huddle, buffer())
    local summary = types[code]
    tree:add(fields.type, buffer(0, 1))
    if code == 0x10 then
        summary = dissect_data(buffer, tree)
    else
        tree:add(fields.version, buffer(1, 1))
        if code < 0x10 then
            tree:add(fields.mode, buffer(2, 1))
            tree:add_le(fields.sender, buffer(4, 4))
            tree:add_le(fields.receiver, buffer(8, 4))
        end
        if buffer:len() > 16 then tree:add(fields.body, buffer(code < 0x10 and 16 or 8)) end
    end
    local verdict = comment()
    if verdict then
        tree:add(fields.verdict, verdict.value):set_generated()
        summary = summary .. " [" .. verdict.value .. "]"
    end
    packet.cols.protocol, packet.cols.info = "Huddle", summary
    return true
end

function huddle.dissector(buffer, packet, root)
    return dissect(buffer, packet, root) and buffer:len() or 0
end

DissectorTable.get("udp.port"):add("18517-18525", huddle)
huddle:register_heuristic("udp", dissect)
