public import Foundation

/// Something that can be played.
public class AVAsset: NSObject, AssetByAddress, @unchecked Sendable {
    // Unchecked since classes with heirs cannot be checked: the address alone is stored.

    let address: URL

    init(address: URL) {
        self.address = address
    }
}

/// What a file holds, or what stands at an address of the web.
public final class AVURLAsset: AVAsset, @unchecked Sendable {
    /// The address.
    public var url: URL { address }

    /// What a file holds, or what stands at an address with `http` or `https`; options change nothing here.
    public init(url: URL, options: [String: Any]? = nil) {
        super.init(address: url)
    }
}

/// Lets ``AVAsset`` make objects of its own heir.
public protocol AssetByAddress {}

extension AssetByAddress where Self: AVAsset {
    /// What a file holds, or what stands at an address with `http` or `https`: an ``AVURLAsset``.
    public init(url: URL) {
        guard let asset = AVURLAsset(url: url, options: nil) as? Self else {
            preconditionFailure("init(url:) is not supported for the subclass \(Self.self)")
        }
        self = asset
    }
}
