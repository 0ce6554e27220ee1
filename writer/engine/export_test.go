package engine

var TrackShards = trackShards
