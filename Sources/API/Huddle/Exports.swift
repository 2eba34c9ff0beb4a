// The types of other modules that appear in this module's public interface.

@_exported public import struct FoundationEssentials.UUID
@_exported public import enum MeshFaults.DelayDistribution
@_exported public import struct MeshFaults.FaultSyntaxError
@_exported public import struct MeshFaults.GilbertElliott
@_exported public import struct MeshFaults.LinkConditions
@_exported public import enum MeshFaults.LossModel
@_exported public import enum MeshFaults.QueueLimit
@_exported public import struct MeshWire.AttachmentID
@_exported public import struct MeshWire.ContentID
@_exported public import struct MeshWire.Epoch
@_exported public import struct MeshWire.NodeID
@_exported public import struct MeshWire.ParticipantID
@_exported public import struct MeshWire.SessionID
@_exported public import struct MeshWire.SocketAddress
