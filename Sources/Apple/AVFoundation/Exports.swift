@_exported public import Foundation

// Apple's AVFoundation brings these with it.
