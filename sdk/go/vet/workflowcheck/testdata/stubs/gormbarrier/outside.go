package gormbarrier

import "gorm.io/gorm"

func Outside(db *gorm.DB) *gorm.DB { return db }
